// Runs the operator as a separate process, with only the chart's RBAC permissions and behind a proxy that does not work.
import assert from "node:assert/strict";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { freePort } from "../../../node/lib/testing/scratch.ts";
import { type Background, startInBackground } from "../../tools/background.ts";
import { bundledProgram } from "../../tools/bundle.ts";
import type { ControlPlane } from "./control-plane.ts";
import { apply, helmFor, kubectlFor } from "./kubectl.ts";
import { proxyVariables } from "./strictness.ts";

const chart = join(import.meta.dirname, "..", "..", "..", "charts", "etcdlike");
const kubeconfigs = new WeakMap<ControlPlane, Promise<string>>();

/** Creates a ServiceAccount with the chart's roles, and with any Lease, because tests choose its name. Returns its kubeconfig. */
async function createAccount(plane: ControlPlane): Promise<string> {
  const kubectl = await kubectlFor(plane.adminKubeconfig);
  const helm = await helmFor(plane.adminKubeconfig, plane.dir);
  const templates = ["rbac", "serviceaccount"].map((name) => `--show-only=templates/${name}.yaml`);
  const rendered = await helm("template", "tested", chart, "--namespace=kube-system", ...templates);
  const objects = parseAllDocuments(rendered).map((document) => document.toJS());
  const leases = {
    apiGroups: ["coordination.k8s.io"],
    resources: ["leases"],
    verbs: ["create", "get", "update"],
  };
  objects.find(({ kind }) => kind === "ClusterRole").rules.push(leases);
  const { code, stderr } = await apply(kubectl, ...objects);
  assert.equal(code, 0, stderr);
  const token = await kubectl(
    "create",
    "token",
    "tested-etcdlike-operator",
    "-n=kube-system",
    "--duration=24h",
  );
  return plane.kubeconfig("tested-operator", { token: token.trim() });
}

export interface RunningOperator extends Background {
  /** The base URL of /metrics, /livez and /readyz. */
  readonly url: string;
}

/** Starts the operator, and waits until its caches are synced. By default it runs from the bundle. */
export async function startOperator(
  plane: ControlPlane & { readonly operatorKubeconfig?: string },
  flags: readonly string[] = [],
  [program, ...args]: readonly [string, ...string[]] = [process.execPath, bundledProgram("operator/main.js")],
): Promise<RunningOperator> {
  if (plane.operatorKubeconfig === undefined && !kubeconfigs.has(plane))
    kubeconfigs.set(plane, createAccount(plane));
  const KUBECONFIG = plane.operatorKubeconfig ?? (await kubeconfigs.get(plane)) ?? "";
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const started = startInBackground(program, [...args, `--listen=127.0.0.1:${port}`, ...flags], {
    logFile: join(plane.dir, "operator.log"),
    env: { KUBECONFIG, ...proxyVariables },
  });
  await eventually("the operator is ready", async () => {
    if (!started.isRunning()) throw new Error(`the operator exited:\n${started.tail()}`);
    const response = await fetch(`${url}/readyz`).catch(() => undefined);
    return response?.status === 200;
  });
  return { ...started, url };
}
