// A release of the Helm chart in etcd-chart/, which runs real etcd, with an application that uses it.
//
// As in Bitnami's chart, the release has the StatefulSet N, the Services N and N-headless, the generated Secrets N and
// N-jwt-token, a ServiceAccount, a PodDisruptionBudget, a NetworkPolicy and a pre-upgrade hook that removes unknown members.
// The members run as uid 1001, issue RS256 tokens, and add themselves again after a removal.

import { chown, mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import { helmFor } from "../k8s/support/kubectl.ts";
import type { ClusterUnderTest } from "./cluster-under-test.ts";
import { applyObjects, type Pod } from "./first-cluster.ts";
import { adminKubeconfig, harnessDir } from "./harness.ts";
import { images } from "./images.ts";

export interface ChartOptions {
  readonly version: "3.5" | "3.6" | "3.7";
  /** With `OwnCa`, peers need certificates and the client port has TLS, too. */
  readonly tls: "None" | "OwnCa" | "SelfSignedPeers";
  /** Whether the Raft log is compacted, so that a new member gets a snapshot. */
  readonly isLogCompacted: boolean;
  /** Helm 4 if unset. */
  readonly helm?: "helm" | "helm-3";
}

export interface ApplicationReport {
  readonly acknowledged: number;
  readonly longestWaitMs: number;
  /** The lowest number of voters in any member list that the application has read. */
  readonly fewestVoters: number;
  readonly problems: readonly string[];
  /** The ID of the member that responds at the Service and at each host name, or an error message if none responds. */
  readonly memberIds: readonly string[];
}

export const etcdChart = join(import.meta.dirname, "etcd-chart");
export const rootPassword = "root-password";
const ordinals = [0, 1, 2];
const uid = 1_001;

const securityContext = {
  runAsUser: uid,
  fsGroup: uid,
  runAsNonRoot: true,
  seccompProfile: { type: "RuntimeDefault" },
};
const restricted = { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } };

/** The release's objects have the name and the namespace of `target`. */
export class EtcdChart {
  readonly #target: ClusterUnderTest;
  readonly options: ChartOptions;

  constructor(target: ClusterUnderTest, options: ChartOptions) {
    this.#target = target;
    this.options = options;
  }

  get #scheme(): string {
    return this.options.tls === "OwnCa" ? "https" : "http";
  }

  get serviceUrl(): string {
    return `${this.#scheme}://${this.#target.name}.${this.#target.namespace}.svc.cluster.local:2379`;
  }

  /** Takes Helm flags such as --set. Resolves when the members require root's password and the application runs. */
  async install(...flags: readonly string[]): Promise<void> {
    const { name } = this.#target;
    const { version, tls, isLogCompacted } = this.options;
    await this.#target.applySecret(`${name}-tls`, await this.#certificate());
    for (const i of ordinals) await this.#provideVolume(`data-${name}-${i}`);
    const global = JSON.stringify({ image: images.etcd, version, tls, isLogCompacted });
    await this.helm(
      "install",
      etcdChart,
      `--set=replicaCount=${ordinals.length}`,
      `--set-json=global=${global}`,
      ...flags,
    );
    await this.#target.kubectl("rollout", "status", `statefulset/${name}`, "--timeout=5m");
    const password = (await this.#target.entriesOf(name))["etcd-root-password"];
    for (const words of [
      ["user", "add", `root:${password}`],
      ["user", "grant-role", "root", "root"],
      ["auth", "enable"],
    ]) {
      const endpointFlags = [`--endpoints=${this.#scheme}://localhost:2379`, ...this.#etcdctlFlags];
      await this.#target.kubectl("exec", `${name}-0`, "--", "etcdctl", ...endpointFlags, ...words);
    }
    await this.startApplication();
  }

  get #etcdctlFlags(): readonly string[] {
    const tls = this.#scheme === "https" ? ["--cacert=/tls/ca.crt"] : [];
    return ["--command-timeout=60s", "--dial-timeout=60s", ...tls];
  }

  /** The application reads root's password from the Secret N. */
  async startApplication(): Promise<void> {
    await applyObjects(this.#application());
    await this.#target.waitFor(`pod/${this.#target.name}-application`);
  }

  /** Runs a command of Helm on the release, whose name is N without "-etcd". */
  async helm(command: string, ...args: readonly string[]): Promise<string> {
    const { name, namespace } = this.#target;
    return (await helmFor(adminKubeconfig, harnessDir, this.options.helm))(
      command,
      name.replace(/-etcd$/, ""),
      ...args,
      `--namespace=${namespace}`,
    );
  }

  /** Runs etcdctl as root in the application's Pod, through the Service. */
  etcdctl(...args: readonly string[]): Promise<string> {
    const asRoot = ["sh", "-c", 'exec etcdctl --user="root:$PASSWORD" "$@"', "sh"];
    const flags = [`--endpoints=${this.serviceUrl}`, ...this.#etcdctlFlags];
    return this.#target.kubectl(
      "exec",
      `${this.#target.name}-application`,
      "--",
      ...asRoot,
      ...flags,
      ...args,
    );
  }

  /** `token` selects whether the application fetches `memberIds` with the token of its first login or with a new one. */
  async report(token: "first" | "new" = "first"): Promise<ApplicationReport> {
    const address = (await this.#target.read<Pod>(`pod/${this.#target.name}-application`)).status.podIP;
    return (await (await fetch(`http://${address}:8080?token=${token}`)).json()) as ApplicationReport;
  }

  /** One certificate serves the old members and the new ones, for peers and for clients. */
  async #certificate(): Promise<Record<string, string>> {
    const { name, namespace } = this.#target;
    const directory = join(harnessDir, `${namespace}-${name}-tls`);
    await mkdir(directory);
    const testCa = await TestCa.create(directory);
    const domains = [`*.${name}-headless`, `*.${name}-peer`, name].map(
      (start) => `${start}.${namespace}.svc`,
    );
    const hosts = ["localhost", ...domains.flatMap((one) => [one, `${one}.cluster.local`])];
    const pair = await testCa.issue({ name: "etcd", hosts });
    const [ca = "", cert = "", key = ""] = await Promise.all(
      [testCa.caFile, pair.certFile, pair.keyFile].map((file) => readFile(file, "utf8")),
    );
    return { "ca.crt": ca, "tls.crt": cert, "tls.key": key };
  }

  /** Creates a PV for etcd's uid, because the harness's provisioner gives its volumes to etcdlike's uid. */
  async #provideVolume(claim: string): Promise<void> {
    const name = `${this.#target.namespace}-${claim}`;
    const path = join(harnessDir, name);
    await mkdir(path);
    await chown(path, uid, uid);
    const spec = {
      ...{
        capacity: { storage: "1Gi" },
        accessModes: ["ReadWriteOnce"],
        storageClassName: "",
        hostPath: { path },
      },
      claimRef: { namespace: this.#target.namespace, name: claim },
    };
    await applyObjects({ apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec });
  }

  #application(): object {
    const { name, namespace } = this.#target;
    const members = ordinals.map(
      (i) => `${this.#scheme}://${name}-${i}.${name}-headless.${namespace}.svc.cluster.local:2379`,
    );
    const container = {
      name: "application",
      image: images.etcd,
      command: ["application"],
      env: [
        { name: "ENDPOINTS", value: [this.serviceUrl, ...members].join() },
        { name: "CA_FILE", value: this.#scheme === "https" ? "/tls/ca.crt" : "" },
        { name: "PASSWORD", valueFrom: { secretKeyRef: { name, key: "etcd-root-password" } } },
        { name: "FILL", value: this.options.isLogCompacted ? "yes" : "" },
      ],
      readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 },
      securityContext: restricted,
      volumeMounts: [{ name: "tls", mountPath: "/tls" }],
    };
    const volumes = [{ name: "tls", secret: { secretName: `${name}-tls`, optional: true } }];
    const spec = { securityContext, restartPolicy: "Never", containers: [container], volumes };
    return { apiVersion: "v1", kind: "Pod", metadata: { name: `${name}-application`, namespace }, spec };
  }
}
