// An EtcdLikeCluster under test, in any namespace. Tests connect to it as an application does, through its binding
// Secret.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Cluster } from "../../operator/model/objects.ts";
import { kubectlFor } from "../k8s/support/kubectl.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import type { Minio } from "../tools/minio.ts";
import { inUrl } from "./addresses.ts";
import { list, read } from "./api.ts";
import { applyObjects, kubectl, type Pod } from "./first-cluster.ts";
import { adminKubeconfig, harnessDir } from "./harness.ts";
import { operatorNamespace } from "./namespaces.ts";
import { hangTimeoutMs, poll } from "./poll.ts";

export type Entries = Readonly<Record<string, string>>;

export class ClusterUnderTest {
  readonly namespace: string;
  readonly name: string;
  /** Client credentials in addition to those in the binding Secret, such as a user-provided certificate. */
  extraEntries: Entries = {};

  constructor(namespace: string, name: string) {
    this.namespace = namespace;
    this.name = name;
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return kubectl("-n", this.namespace, ...args);
  }

  read<T>(what: string): Promise<T> {
    return read(this.namespace, what);
  }

  cluster(): Promise<Cluster> {
    return this.read(`elc/${this.name}`);
  }

  /** Applies one of our custom resources in the cluster's namespace. */
  apply(kind: string, name: string, spec: object): Promise<void> {
    return applyObjects({
      apiVersion: "etcdlike.io/v1alpha1",
      kind,
      metadata: { name, namespace: this.namespace },
      spec,
    });
  }

  applySecret(name: string, stringData: Entries): Promise<void> {
    return applyObjects({
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name, namespace: this.namespace },
      stringData,
    });
  }

  /** Creates the Secret backup-keys, and returns the `s3` of a destination that uses it. */
  async useBucket({ bucket, endpoint, accessKey, secretKey }: Minio): Promise<object> {
    await this.applySecret("backup-keys", { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey });
    return { bucket, endpoint, forcePathStyle: true, credentialsSecretRef: { name: "backup-keys" } };
  }

  async patch(spec: object): Promise<void> {
    await this.kubectl("patch", "elc", this.name, "--type=merge", "-p", JSON.stringify({ spec }));
  }

  pods(): Promise<readonly Pod[]> {
    return list(this.namespace, "pods", `etcdlike.io/cluster=${this.name}`);
  }

  async podUids(): Promise<readonly string[]> {
    return (await this.pods()).map(({ metadata }) => metadata.uid).sort();
  }

  async entriesOf(secret: string): Promise<Entries> {
    const { data } = await this.read<{ data: Entries }>(`secret/${secret}`);
    return Object.fromEntries(
      Object.entries(data).map(([key, text]) => [key, Buffer.from(text, "base64").toString()]),
    );
  }

  /** Waits as `kubectl wait` does. An error describes the namespace. */
  async waitFor(what: string, condition = "Ready"): Promise<void> {
    await this.withDiagnostics(`${what} ${condition}`, async () => {
      await this.kubectl("wait", `--for=condition=${condition}`, what, `--timeout=${hangTimeoutMs}ms`);
    });
  }

  ready(): Promise<void> {
    return this.waitFor(`elc/${this.name}`);
  }

  async until(what: string, predicate: () => Promise<boolean>): Promise<void> {
    await this.withDiagnostics(what, () => poll(what, predicate));
  }

  async condition(type: string): Promise<string> {
    const found = (await this.cluster()).status?.conditions?.find((condition) => condition.type === type);
    return `${found?.status} ${found?.reason}: ${found?.message}`;
  }

  /** Runs etcdctl against the voters, with the credentials from a binding Secret. */
  async etcdctl(args: readonly string[], binding = `${this.name}-binding`): Promise<string> {
    const entries: Entries = { ...(await this.entriesOf(binding)), ...this.extraEntries };
    const scheme = entries["uri"]?.split(":")[0];
    const urls = (await this.pods())
      .filter(
        ({ metadata }) => metadata.labels?.["etcdlike.io/role"] === "voter" && !metadata.deletionTimestamp,
      )
      .map(({ status }) => `${scheme}://${inUrl(status.podIP ?? "")}:2379`);
    const flags = ["--command-timeout=60s", "--dial-timeout=60s"];
    if (entries["password"] !== undefined) flags.push(`--user=${entries["username"]}:${entries["password"]}`);
    // The endpoints are Pod IPs, which are not in any certificate.
    if (scheme === "https") flags.push("--insecure-skip-tls-verify");
    for (const [flag, key] of Object.entries({ cacert: "ca.crt", cert: "tls.crt", key: "tls.key" })) {
      if (scheme !== "https" || entries[key] === undefined) continue;
      const file = join(harnessDir, `${this.namespace}-${binding}-${key}`);
      await writeFile(file, entries[key], { mode: 0o600 });
      flags.push(`--${flag}=${file}`);
    }
    return etcdctl(urls.join(), ...flags, ...args);
  }

  async put(key: string): Promise<void> {
    assert.equal((await this.etcdctl(["put", key, "x"])).trim(), "OK");
  }

  async keys(prefix = ""): Promise<readonly string[]> {
    return (await this.etcdctl(["get", "--prefix", prefix, "--keys-only"])).split("\n").filter(Boolean);
  }

  /** Adds the state of the namespace to an error of `action`. */
  async withDiagnostics(what: string, action: () => Promise<unknown>): Promise<void> {
    try {
      await action();
    } catch (cause) {
      const cli = await kubectlFor(adminKubeconfig);
      const parts = [
        ["-n", this.namespace, "get", "etcdlike,pods,pvc", "-o", "wide"],
        ["-n", this.namespace, "get", "elc,els,elr,elu", "-o", "jsonpath={.items[*].status}"],
        ["-n", this.namespace, "get", "events", "--field-selector=involvedObject.kind=EtcdLikeCluster"],
        ["-n", operatorNamespace, "logs", "deployments/one-etcdlike-operator", "--tail=20"],
      ].map(async (args) => (await cli.attempt(...args)).stdout);
      throw new Error(`${this.namespace}/${this.name}: ${what}\n${(await Promise.all(parts)).join("\n")}`, {
        cause,
      });
    }
  }
}
