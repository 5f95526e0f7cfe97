// Shared code of the suites in this directory: argument parsing, network isolation, and running a test program.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import type { MemberKind } from "../tools/member.ts";
import { diesWithParent, isOutside, runInside } from "../tools/network.ts";
import { toolPath } from "../tools/toolchain.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { etcd: { type: "boolean", default: false } },
});

/** With `--etcd` the tests run against a real etcd, which shows whether a failure is ours. */
export const kind: MemberKind = values.etcd ? "etcd" : "etcdlike";

/** True if the name contains one of the arguments, or there are none. */
export function isChosen(name: string): boolean {
  return positionals.length === 0 || positionals.some((part) => name.includes(part));
}

/** Continues in namespaces in which only loopback exists. Everything must have been built before. */
export async function isolate(): Promise<void> {
  if (kind === "etcd") await toolPath("etcd");
  if (isOutside) await runInside({ namespaces: ["net", "mount"] });
  execFileSync("ip", ["link", "set", "lo", "up"]);
}

/** Runs a program until it exits, or kills it after `timeoutMs`. */
export async function runProgram(
  command: readonly string[],
  { timeoutMs, env }: { readonly timeoutMs: number; readonly env?: NodeJS.ProcessEnv },
): Promise<{ readonly isSuccess: boolean; readonly output: string }> {
  const [program = "", ...args] = [...diesWithParent, ...command];
  const child = spawn(program, args, {
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "pipe"],
    timeout: timeoutMs,
    killSignal: "SIGKILL",
  });
  const [stdout, stderr, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "close"),
  ]);
  return { isSuccess: code === 0, output: `${stderr}${stdout}` };
}
