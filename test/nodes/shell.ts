// Runs external commands to completion.
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const execute = promisify(execFile);
const outputBytesMax = 64 * 1024 * 1024;

/** Runs a command and returns its standard output. Rejects if the command fails. */
export function run(command: string, ...args: readonly string[]): Promise<string> {
  return runWithInput("", command, ...args);
}

/** Like `run`, but writes `input` to the command's standard input. */
export async function runWithInput(
  input: string,
  command: string,
  ...args: readonly string[]
): Promise<string> {
  try {
    const running = execute(command, [...args], { maxBuffer: outputBytesMax });
    // The write fails if the command exits without reading its input. The exit code decides the result.
    running.child.stdin?.on("error", () => {});
    running.child.stdin?.end(input);
    return (await running).stdout;
  } catch (error) {
    const { stderr = "", stdout = "" } = error as { stderr?: string; stdout?: string };
    const tail = (stderr || stdout).slice(-2_000);
    throw new Error(`${command} ${args.join(" ")} failed: ${tail}`, { cause: error });
  }
}

/** Runs a command and ignores any failure, for removing things that may already be gone. */
export async function attempt(command: string, ...args: readonly string[]): Promise<string> {
  return run(command, ...args).catch(() => "");
}
