// Runs the programs that a release is built with.
import { spawnSync } from "node:child_process";
import { join } from "node:path";

export const checkout = join(import.meta.dirname, "..", "..");

/** An error that the user can fix. It is printed without a stack trace. */
export class ReleaseError extends Error {}

/** Runs a command in the checkout, with inherited stdout and stderr. Throws a ReleaseError when it fails. */
export function run([program = "", ...args]: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  const { status, signal, error } = spawnSync(program, args, {
    cwd: checkout,
    env: { ...process.env, ...env },
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (status === 0) return;
  throw new ReleaseError(
    `${[program, ...args].join(" ")} failed: ${error?.message ?? signal ?? `exit code ${status}`}`,
  );
}

export interface Outcome {
  readonly isOk: boolean;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command in the checkout and collects its output. It does not throw. */
export function attempt([program = "", ...args]: readonly string[]): Outcome {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    cwd: checkout,
    encoding: "utf8",
    maxBuffer: 1 << 28,
  });
  return { isOk: status === 0, stdout: stdout ?? "", stderr: error?.message ?? stderr };
}

/** Like `attempt`, but throws a ReleaseError when the command fails. */
export function capture(command: readonly string[]): Outcome {
  const outcome = attempt(command);
  if (!outcome.isOk) throw new ReleaseError(`${command.join(" ")} failed: ${outcome.stderr.trim()}`);
  return outcome;
}
