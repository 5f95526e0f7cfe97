// Runs kubectl and helm as a user does.
import { spawn } from "node:child_process";
import { join } from "node:path";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { kubernetesTool } from "../../tools/kubectl-helm.ts";

export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Cli {
  /** Runs the command and returns its standard output. Throws if it fails. */
  (...args: string[]): Promise<string>;
  /** Runs the command and returns its outcome, even if it fails. */
  attempt(...args: string[]): Promise<Outcome>;
  /** Like `attempt`, with text on standard input. */
  withInput(input: string, ...args: string[]): Promise<Outcome>;
}

export async function kubectlFor(kubeconfig: string): Promise<Cli> {
  return cli(await kubernetesTool("kubectl"), kubeconfig, []);
}

/** Helm 4 or 3 with its directories below `home`, so that the user's Helm files are never read or written. */
export async function helmFor(
  kubeconfig: string,
  home: string,
  tool: "helm" | "helm-3" = "helm",
): Promise<Cli> {
  return cli(await kubernetesTool(tool), kubeconfig, [
    ["HELM_CACHE_HOME", `${home}/cache`],
    ["HELM_CONFIG_HOME", `${home}/config`],
    ["HELM_DATA_HOME", `${home}/data`],
  ]);
}

/** Wraps any other program that talks to the API server. */
export function cliOf(path: string, kubeconfig: string): Cli {
  return cli(path, kubeconfig, []);
}

const checkoutCrds = join(import.meta.dirname, "..", "..", "..", "crds");

/** Creates the CRDs of a directory, by default the checkout's, and waits until the API server serves them. */
export async function installCrds(kubectl: Cli, crds = checkoutCrds): Promise<void> {
  await kubectl("create", "-f", crds);
  await waitForCrds(kubectl, crds);
}

/** Waits until the API server serves the CRDs of a directory, by default the checkout's. */
export async function waitForCrds(kubectl: Cli, crds = checkoutCrds): Promise<void> {
  // Waiting for a condition fails at once while a CRD's conditions are still null.
  await eventually(
    "the CRDs have conditions",
    async () =>
      !(await kubectl("get", "-f", crds, "-o=custom-columns=:.status.conditions")).match(/<nil>|<none>/),
  );
  await kubectl("wait", "--for=condition=Established", "--timeout=60s", "-f", crds);
}

/** Applies objects given as plain data. */
export async function apply(kubectl: Cli, ...objects: readonly object[]): Promise<Outcome> {
  const list = { apiVersion: "v1", kind: "List", items: objects };
  return kubectl.withInput(JSON.stringify(list), "apply", "-f", "-");
}

function cli(path: string, kubeconfig: string, env: readonly (readonly [string, string])[]): Cli {
  const execute = (input: string | undefined, args: readonly string[]): Promise<Outcome> =>
    new Promise((resolve, reject) => {
      const child = spawn(path, args, {
        env: { ...process.env, KUBECONFIG: kubeconfig, ...Object.fromEntries(env) },
        stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
      });
      let [stdout, stderr] = ["", ""];
      child.stdout?.on("data", (chunk: Buffer) => {
        stdout += chunk.toString();
      });
      child.stderr?.on("data", (chunk: Buffer) => {
        stderr += chunk.toString();
      });
      child.on("error", reject);
      child.on("close", (code) => resolve({ code: code ?? -1, stdout, stderr }));
      if (input !== undefined) child.stdin?.end(input);
    });
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await execute(undefined, args);
    if (code !== 0) throw new Error(`${args.join(" ")} exited with ${code}: ${stderr || stdout}`);
    return stdout;
  };
  return Object.assign(run, {
    attempt: (...args: string[]) => execute(undefined, args),
    withInput: (input: string, ...args: string[]) => execute(input, args),
  });
}
