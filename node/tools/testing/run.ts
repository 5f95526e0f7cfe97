import assert from "node:assert/strict";
import { silentLogger } from "../../lib/log.ts";
import type { CommandResult, Terminal } from "../command.ts";
import { runTool } from "../commands.ts";

/** Runs a command of `etcdlike` in this process. The result includes the output that it wrote while it ran. */
export async function runInProcess(
  argv: readonly string[],
  terminal: Partial<Omit<Terminal, "write">> = {},
): Promise<CommandResult> {
  const written = { 1: "", 2: "" };
  const write = (descriptor: 1 | 2, data: string | Uint8Array) => {
    written[descriptor] += Buffer.from(data).toString();
    return true;
  };
  const result = await runTool(argv, { log: silentLogger, environment: {}, ...terminal, write });
  assert.ok(result !== undefined, `${argv.join(" ")} is not a command`);
  return {
    exitCode: result.exitCode,
    stdout: written[1] + result.stdout,
    stderr: written[2] + result.stderr,
  };
}
