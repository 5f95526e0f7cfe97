// What the process prints and logs before a member starts, or instead of starting one.

import { defaultLog } from "./config/command-line.ts";
import type { LogConfig } from "./config/log-config.ts";
import { shownCommandLine } from "./config/secrets.ts";
import type { Notice } from "./config/sources.ts";
import { exitProcess } from "./lib/exit-process.ts";
import type { Logger } from "./lib/log.ts";
import { describeSystemError } from "./lib/text/system-errors.ts";
import { CommandOutput } from "./observe/command-output.ts";
import { createLogger, type LimitedLogger } from "./observe/logger.ts";

/** Exits with an error on stderr if a log output cannot be opened. */
export function openLog(config: LogConfig): LimitedLogger {
  try {
    return createLogger(config);
  } catch (error) {
    const path = (error as NodeJS.ErrnoException).path ?? config.outputs.join();
    createLogger(defaultLog).warn("failed to verify flags", {
      error: `--log-outputs: open ${path}: ${describeSystemError(error)}`,
    });
    exitProcess(1);
  }
}

export function logStart(log: Logger, argv: readonly string[], notices: readonly Notice[]): void {
  for (const { level, message, fields } of notices) log[level](message, fields);
  log.info("Running: ", { args: shownCommandLine(argv) });
}

/** Writes synchronously, so that no output to a pipe is lost at exit. */
export function printToAndExit(descriptor: 1 | 2, text: string, exitCode: number): never {
  const output = new CommandOutput();
  output.write(descriptor, text);
  return output.exit({ exitCode });
}
