// End-to-end tests for IPv6-only and dual-stack Kubernetes: a cluster with TLS on three nodes, clients of its Service,
// a killed member, a snapshot in S3, and a plaintext cluster that bootstraps from it.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type Addressing, families, gatewayOf, inUrl } from "./addresses.ts";
import {
  applyObjects,
  clientTlsFiles,
  firstCluster,
  get,
  hasRestarted,
  killProcess,
  kubectl,
  memberIds,
  pods,
  readTlsCredentials,
  resource,
  startLoad,
  status,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { inNodeNetwork, nodes } from "./harness.ts";
import { assertHelmTestPasses, installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import { run } from "./shell.ts";

export function testAddressFamily(addressing: Addressing): void {
  const services = { client: { ipFamilyPolicy: "PreferDualStack" } };
  let minio: Minio | undefined;
  before(async () => {
    await installOperator();
    minio = await startMinio(inUrl(gatewayOf(addressing)));
  });
  after(() => minio?.stop());

  test("helm test passes", assertHelmTestPasses);

  test("three members with certificates are Ready on three nodes", async (t) => {
    const sinceMs = performance.now();
    await applyObjects(firstCluster({ services, tls: { client: { mode: "Mutual" } } }));
    await untilReady(t, "three members", sinceMs);
    const members = await pods();
    assert.equal(new Set(members.map((pod) => pod.spec.nodeName)).size, 3, "one member on each node");
    const { length } = families(addressing);
    for (const { status: podStatus } of members)
      assert.equal(podStatus.podIPs?.length, length, "an address in each family");
  });

  test("clients of the Service write and read at each of its addresses, from every node", async () => {
    const { ca, cert, key } = await clientTlsFiles();
    // The certificate has the Service's DNS names, but this test connects to its IP addresses.
    const flags = [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`, "--insecure-skip-tls-verify"];
    await writeAndReadAtService("first", addressing, "https", flags);
  });

  // In the remaining tests, dual-stack nodes differ little from IPv4-only nodes.
  if (addressing === "dual" && !isFull) return;

  test("a killed member restarts, and no write fails", async (t) => {
    const load = await startLoad(t, readTlsCredentials);
    const ids = await memberIds();
    const leader = await status("leader");
    const victim = (await pods()).find(({ metadata }) => metadata.name === leader);
    assert.ok(victim);
    const sinceMs = performance.now();
    await killProcess(victim);
    await untilReady(t, "a killed process", sinceMs, () => hasRestarted(victim));
    assert.deepEqual(await memberIds(), ids);
    assert.equal(await verifyLoad(t, load), 0);
  });

  test("stores a snapshot in S3, and bootstraps a plaintext cluster from it", async () => {
    assert.ok(minio);
    const { bucket, endpoint, accessKey, secretKey } = minio;
    const credentials = { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey };
    const s3 = { bucket, endpoint, forcePathStyle: true, credentialsSecretRef: { name: "keys" } };
    await applyObjects(
      {
        ...{ apiVersion: "v1", kind: "Secret", metadata: { name: "keys", namespace: namespace } },
        stringData: credentials,
      },
      resource("EtcdLikeSnapshot", "one", { clusterRef: { name: "first" }, destination: { s3 } }),
    );
    await kubectl("wait", "--for=condition=Verified", "els/one", "-n", namespace, "--timeout=8m");
    const bootstrap = { restoreFrom: { snapshotRef: { name: "one" } } };
    await applyObjects(
      resource("EtcdLikeCluster", "second", { replicas: 1, storage: { size: "1Gi" }, services, bootstrap }),
    );
    await kubectl("wait", "--for=condition=Ready", "elc/second", "-n", namespace, "--timeout=8m");
    await writeAndReadAtService("second", addressing, "http", []);
  });
}

/** Runs etcdctl on every node against each of the Service's cluster IPs, which kube-proxy routes. */
async function writeAndReadAtService(
  cluster: string,
  addressing: Addressing,
  scheme: "http" | "https",
  flags: readonly string[],
): Promise<void> {
  const addresses = JSON.parse(await get(`service/${cluster}-client`, ".spec.clusterIPs")) as string[];
  assert.equal(addresses.length, families(addressing).length, "an address in each family");
  const etcdctl = await toolPath("etcdctl");
  for (const address of addresses) {
    for (const node of nodes) {
      const runEtcdctl = (...args: string[]) => {
        const endpoint = `--endpoints=${scheme}://${inUrl(address)}:2379`;
        const [command, all] = inNodeNetwork(node, etcdctl, [
          endpoint,
          "--dial-timeout=30s",
          "--command-timeout=30s",
          ...flags,
          ...args,
        ]);
        return run(command, ...all);
      };
      await runEtcdctl("put", "service", `${address} from ${node.name}`);
      assert.equal(
        (await runEtcdctl("get", "service", "--print-value-only")).trim(),
        `${address} from ${node.name}`,
      );
    }
  }
}
