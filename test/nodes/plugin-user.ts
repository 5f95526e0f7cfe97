// `kubectl etcdlike` as a user runs it: kubectl finds the plugin in the PATH, where etcdctl is too.
import assert from "node:assert/strict";
import { mkdir, readFile, symlink } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Problem } from "../../operator/plugin/status/facts.ts";
import type { StatusPage } from "../../operator/plugin/status/page.ts";
import { checkout, type Finished, Running } from "../e2e/support/command.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { toolPath } from "../tools/toolchain.ts";
import { adminKubeconfig, harnessDir } from "./harness.ts";
import { namespace } from "./namespaces.ts";
import { minutes, poll } from "./poll.ts";
import { run } from "./shell.ts";

const programs = join(harnessDir, `${namespace}-plugin`, "bin");
/** The user's TMPDIR and working directory. */
export const userDir = join(harnessDir, `${namespace}-plugin`, "tmp");

export async function installPlugin(): Promise<void> {
  const { bin } = JSON.parse(await readFile(join(checkout, "package.json"), "utf8"));
  for (const directory of [programs, userDir]) await mkdir(directory, { recursive: true });
  const targets = {
    "kubectl-etcdlike": join(checkout, bin["kubectl-etcdlike"]),
    kubectl: await kubernetesTool("kubectl"),
    etcdctl: await toolPath("etcdctl"),
    node: process.execPath,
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
    TMPDIR: userDir,
    ...variables,
  };
  return new Running(command, { env, cwd: userDir, timeoutMs: 10 * minutes });
}

/**
 * Starts a plugin command in the test file's namespace. A string is split at spaces, and array elements are passed
 * unchanged.
 */
export function start(...parts: readonly (string | readonly string[])[]): Running {
  const [word = "", ...words] = parts.flatMap((part) => (typeof part === "string" ? part.split(" ") : part));
  return asUser(["kubectl", "etcdlike", word, "-n", namespace, ...words]);
}

export function finishWithInput(running: Running, input = ""): Promise<Finished> {
  running.child.stdin.on("error", () => {}).end(input);
  return running.finished;
}

/** Runs a plugin command, asserts that it succeeds, and returns its standard output. */
export async function plugin(...parts: readonly (string | readonly string[])[]): Promise<string> {
  const { code, stdout, stderr } = await finishWithInput(start(...parts));
  assert.equal(code, 0, `${parts.join(" ")}: ${stderr}`);
  return stdout;
}

export async function assertFails(command: string, message: RegExp, expectedCode = 1): Promise<void> {
  const { code, stderr } = await finishWithInput(start(command));
  assert.match(stderr, message);
  assert.equal(code, expectedCode, stderr);
}

/** Runs `status`, asserts that its exit code fits the page, and returns its standard output. */
export async function statusText(flags = "first"): Promise<string> {
  const { code, stdout, stderr } = await finishWithInput(start(`status ${flags}`));
  const hasProblem = /^(Critical|Warning): |"severity": "(Critical|Warning)"/m.test(stdout);
  assert.ok(hasProblem ? code === 1 : code === 0 || code === 3, `exit code ${code}: ${stdout}${stderr}`);
  return stdout;
}

export async function statusPage(): Promise<StatusPage> {
  return JSON.parse(await statusText("first -o json"));
}

/** Waits until `status` reports a problem whose cause matches. Returns it, and the page as text. */
export async function untilProblem(
  code: string,
  cause: RegExp,
): Promise<Problem & { readonly text: string }> {
  const find = async () =>
    (await statusPage()).problems.find(
      (candidate) => candidate.code === code && cause.test(candidate.cause),
    ) ?? sleep(3_000, undefined);
  const problem = await poll(`${code} with ${cause}`, find).catch(async (error) => {
    throw new Error(await statusText(), { cause: error });
  });
  const text = await statusText();
  assert.match(text, cause);
  return { ...problem, text };
}

/** Returns the names of the files in a new report, and all their text. */
export async function report(name: string) {
  const { code, stdout, stderr } = await finishWithInput(
    start(`report first --file ${name} --request-timeout 10s -o json`),
  );
  const { file, files, omitted } = JSON.parse(stdout);
  assert.equal(code, omitted.length === 0 ? 0 : 3, stderr);
  return {
    files: files as string[],
    omitted: omitted as string[],
    text: await run("tar", "-xzOf", join(userDir, file)),
  };
}
