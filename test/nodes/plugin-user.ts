// `kubectl etcdlike` as a user runs it: kubectl finds the plugin in the PATH, where etcdctl is too.
import assert from "node:assert/strict";
import { mkdir, readFile, symlink } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Problem } from "../../operator/plugin/status/facts.ts";
import type { StatusPage } from "../../operator/plugin/status/page.ts";
import { checkout, type Finished, nodePath, Running } from "../e2e/support/command.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { toolPath } from "../tools/toolchain.ts";
import { adminKubeconfig, bedFolder } from "./bed.ts";
import { namespace } from "./namespaces.ts";
import { minutes, poll } from "./poll.ts";
import { run } from "./shell.ts";

const programs = join(bedFolder, `${namespace}-plugin`, "bin");
/** The user's TMPDIR and working directory. */
export const userFolder = join(bedFolder, `${namespace}-plugin`, "tmp");

export async function installPlugin(): Promise<void> {
  const { bin } = JSON.parse(await readFile(join(checkout, "package.json"), "utf8"));
  for (const folder of [programs, userFolder]) await mkdir(folder, { recursive: true });
  const targets = {
    "kubectl-etcdlike": join(checkout, bin["kubectl-etcdlike"]),
    kubectl: await kubernetesTool("kubectl"),
    etcdctl: await toolPath("etcdctl"),
    node: nodePath,
  };
  for (const [name, target] of Object.entries(targets)) await symlink(target, join(programs, name));
}

export function asUser(
  command: readonly [string, ...string[]],
  variables: Readonly<Record<string, string>> = {},
): Running {
  const env = {
    PATH: [programs, process.env["PATH"]].join(delimiter),
    KUBECONFIG: adminKubeconfig,
    TMPDIR: userFolder,
    ...variables,
  };
  return new Running(command, { env, cwd: userFolder, timeoutMs: 10 * minutes });
}

/** Starts a command in the file's namespace. A string is split at its spaces, and the words of an array stay whole. */
export function start(...parts: readonly (string | readonly string[])[]): Running {
  const [word = "", ...words] = parts.flatMap((part) => (typeof part === "string" ? part.split(" ") : part));
  return asUser(["kubectl", "etcdlike", word, "-n", namespace, ...words]);
}

export function typed(running: Running, input = ""): Promise<Finished> {
  running.child.stdin.on("error", () => {}).end(input);
  return running.finished;
}

/** Demands success, and returns the standard output. */
export async function plugin(...parts: readonly (string | readonly string[])[]): Promise<string> {
  const { code, stdout, stderr } = await typed(start(...parts));
  assert.equal(code, 0, `${parts.join(" ")}: ${stderr}`);
  return stdout;
}

export async function assertFails(command: string, message: RegExp, expectedCode = 1): Promise<void> {
  const { code, stderr } = await typed(start(command));
  assert.match(stderr, message);
  assert.equal(code, expectedCode, stderr);
}

export async function statusPage(): Promise<StatusPage> {
  return JSON.parse(await plugin("status first -o json"));
}

/** Waits until `status` reports a problem whose cause matches. Returns it, and the page as text. */
export async function untilProblem(
  code: string,
  cause: RegExp,
): Promise<Problem & { readonly text: string }> {
  const find = async () =>
    (await statusPage()).problems.find((one) => one.code === code && cause.test(one.cause)) ??
    sleep(3_000, undefined);
  const problem = await poll(`${code} with ${cause}`, find).catch(async (error) => {
    throw new Error(await plugin("status first"), { cause: error });
  });
  const text = await plugin("status first");
  assert.match(text, cause);
  return { ...problem, text };
}

/** Returns the names of the files in a new report, and all their text. */
export async function report(name: string) {
  const { file, files, omitted } = JSON.parse(
    await plugin(`report first --file ${name} --request-timeout 10s -o json`),
  );
  return {
    files: files as string[],
    omitted: omitted as string[],
    text: await run("tar", "-xzOf", join(userFolder, file)),
  };
}
