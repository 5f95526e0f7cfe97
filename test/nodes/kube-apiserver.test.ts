// Runs a kube-apiserver on an etcdlike cluster over mutual TLS. It stores many objects and compacts their history,
// while members are killed.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { Agent, request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { type ControlPlane, startControlPlane } from "../k8s/support/control-plane.ts";
import { type Background, startInBackground } from "../tools/background.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { gatewayOf } from "./addresses.ts";
import {
  applyObjects,
  clientTlsFiles,
  etcdctl,
  firstCluster,
  hasRestarted,
  killProcess,
  pods,
  status,
  untilReady,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { poll } from "./poll.ts";

const objectCount = isFull ? 5_000 : 500;
const inFlight = 20;
const compactionIntervalSeconds = 5;
const configMaps = "/api/v1/namespaces/default/configmaps";

let kubernetes: ControlPlane;
let directory: string;
let token = "";
let watch: Background;
let retried = 0;
const agent = new Agent({ keepAlive: true, maxSockets: inFlight });

before(async () => {
  await installOperator();
  directory = await mkdtemp(join(tmpdir(), "etcdlike-kube-apiserver-"));
});
after(async () => {
  agent.destroy();
  await watch?.kill();
  await kubernetes?.stop();
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
});

/** Retries a request until it gets a 2xx response, and returns the body. */
async function api(method: string, path: string, body?: object): Promise<string> {
  return eventually(`${method} ${path}`, async () => {
    const { code, text } = await attempt(method, path, body);
    // These codes mean that an earlier attempt succeeded but its response was lost.
    const isDone = (method === "POST" && code === 409) || (method === "DELETE" && code === 404);
    if ((code >= 200 && code < 300) || isDone) return text;
    retried++;
    return undefined;
  });
}

function attempt(method: string, path: string, body?: object): Promise<{ code: number; text: string }> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  return new Promise((resolve) => {
    const failed = (error: Error) => resolve({ code: 0, text: error.message });
    const url = `${kubernetes.server}${path}`;
    const httpRequest = request(
      url,
      { method, ca: kubernetes.ca, headers, agent, timeout: 60_000 },
      (response) => {
        const chunks: Buffer[] = [];
        response.on("data", (chunk: Buffer) => chunks.push(chunk));
        response.on("error", failed);
        response.on("end", () =>
          resolve({ code: response.statusCode ?? 0, text: Buffer.concat(chunks).toString("utf8") }),
        );
      },
    );
    httpRequest.on("timeout", () => httpRequest.destroy(new Error("no response within a minute")));
    httpRequest.on("error", failed);
    httpRequest.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

/** Runs the callback for every object, with bounded concurrency. `halfway` runs when half of the objects are reached. */
async function forEachObject(
  action: (index: number) => Promise<unknown>,
  halfway: () => Promise<void>,
): Promise<void> {
  let next = 0;
  let killing: Promise<void> | undefined;
  const work = async () => {
    while (next < objectCount) {
      const index = next++;
      if (index === objectCount / 2) killing = halfway();
      await action(index);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, work));
  await killing;
}

/** Kills the process of the leader or of a follower, and waits until it has restarted. */
async function killMember(role: "leader" | "follower"): Promise<void> {
  const leader = await status("leader");
  const victim = (await pods()).find((pod) => (pod.metadata.name === leader) === (role === "leader"));
  assert.ok(victim);
  await killProcess(victim);
  await poll(`${victim.metadata.name} runs again`, () => hasRestarted(victim));
}

async function objectKeyCount(): Promise<number> {
  const prefix = "/registry/configmaps/default/object-";
  const text = await etcdctl(["get", prefix, "--prefix", "--count-only", "-w", "fields"]);
  return Number(/"Count" : (\d+)/.exec(text)?.[1]);
}

test("kube-apiserver is ready on a cluster of three members with mutual TLS", async (t) => {
  const sinceMs = performance.now();
  await applyObjects(firstCluster({ tls: { client: { mode: "Mutual" } } }));
  await untilReady(t, "three members", sinceMs);
  const { ca, cert, key } = await clientTlsFiles();
  const hosts = (await pods()).map((pod) => `${pod.metadata.name}.first-peer.${namespace}.svc.cluster.local`);
  const startedMs = performance.now();
  kubernetes = await startControlPlane({
    storage: {
      flags: [
        `--etcd-servers=${hosts.map((host) => `https://${host}:2379`).join()}`,
        ...[`--etcd-cafile=${ca}`, `--etcd-certfile=${cert}`, `--etcd-keyfile=${key}`],
        `--etcd-compaction-interval=${compactionIntervalSeconds}s`,
      ],
      resolverConfig: `nameserver ${gatewayOf("ipv4")}\n`,
    },
  });
  t.diagnostic(`kube-apiserver ready after ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
  const config = JSON.parse(await readFile(kubernetes.adminKubeconfig, "utf8")) as {
    users: { user: { token: string } }[];
  };
  token = config.users[0]?.user.token ?? "";
});

test("list and watch see every created object although the leader is killed meanwhile", async (t) => {
  const what = ["get", "configmaps", "-l", "made=here", "--watch", "--output-watch-events", "--no-headers"];
  watch = startInBackground(
    await kubernetesTool("kubectl"),
    ["--kubeconfig", kubernetes.adminKubeconfig, ...what],
    { logFile: join(directory, "watch") },
  );
  const sinceMs = performance.now();
  await forEachObject(
    (index) =>
      api("POST", configMaps, {
        ...{ apiVersion: "v1", kind: "ConfigMap", data: { index: String(index) } },
        metadata: { name: `object-${index}`, labels: { made: "here" } },
      }),
    () => killMember("leader"),
  );
  t.diagnostic(
    `${objectCount} created in ${((performance.now() - sinceMs) / 1000).toFixed(1)} s, ${retried} attempts failed`,
  );
  const list = JSON.parse(await api("GET", `${configMaps}?labelSelector=made%3Dhere`)) as { items: object[] };
  assert.equal(list.items.length, objectCount);
  assert.equal(await objectKeyCount(), objectCount);
  await assertWatchSaw("ADDED");
});

test("kube-apiserver's compaction runs", async (t) => {
  const compacted = await poll("a compaction", async () => {
    const { stdout = "", stderr = "" } = await etcdctl(["get", "/registry", "--rev=2"]).then(
      (stdout) => ({ stdout, stderr: "" }),
      (error: Error) => ({ stdout: "", stderr: error.message }),
    );
    return stdout === "" && stderr.includes("required revision has been compacted") && stderr;
  });
  t.diagnostic(compacted.slice(compacted.lastIndexOf("etcdserver:")).trim());
});

test("the watch sees the deletion of every object although a follower is killed meanwhile", async (t) => {
  retried = 0;
  const sinceMs = performance.now();
  await forEachObject(
    (index) => api("DELETE", `${configMaps}/object-${index}`),
    () => killMember("follower"),
  );
  t.diagnostic(
    `${objectCount} deleted in ${((performance.now() - sinceMs) / 1000).toFixed(1)} s, ${retried} attempts failed`,
  );
  await assertWatchSaw("DELETED");
  assert.equal(await objectKeyCount(), 0);
  await untilReady(t, "all members after the deletions", performance.now());
});

/** Asserts that the watch reported this event exactly once for every object. */
async function assertWatchSaw(event: "ADDED" | "DELETED"): Promise<void> {
  const names = async () =>
    (await readFile(watch.logFile, "utf8"))
      .split("\n")
      .map((line) => line.split(/\s+/))
      .flatMap(([type, name]) => (type === event && name !== undefined ? [name] : []));
  await eventually(`${event} of all`, async () => (await names()).length >= objectCount);
  const reported = await names();
  assert.deepEqual([reported.length, new Set(reported).size], [objectCount, objectCount]);
}
