// Runs etcdctl and etcd's other tools.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { toolPath } from "./toolchain.ts";

/** A member, or the value of `--endpoints`. */
type Target = { readonly endpoint: string } | string;

/** A busy machine exceeds etcdctl's defaults. A later flag overrides these. */
const timeouts = ["--dial-timeout=30s", "--command-timeout=30s"];

/** Resolves to the standard output. Rejects if etcdctl fails, with its standard error in the message. */
export function etcdctl(target: Target, ...args: readonly string[]): Promise<string> {
  return tool("etcdctl", ...flagsOf(target), ...args);
}

/** Runs each line in turn, split at its spaces. */
export async function etcdctlLines(target: Target, lines: readonly string[]): Promise<void> {
  for (const line of lines) await etcdctl(target, ...line.split(" "));
}

/** Returns the program and its arguments, for a command that keeps running, such as `watch`. */
export async function etcdctlCommand(
  target: Target,
  ...args: readonly string[]
): Promise<readonly [string, ...string[]]> {
  return [await toolPath("etcdctl"), ...flagsOf(target), ...args];
}

/** Runs a tool of the toolchain, and resolves to its standard output. Rejects if the tool fails. */
export async function tool(name: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(await toolPath(name), args, { maxBuffer: 1 << 28 })).stdout;
}

function flagsOf(target: Target): readonly string[] {
  return [`--endpoints=${typeof target === "string" ? target : target.endpoint}`, ...timeouts];
}
