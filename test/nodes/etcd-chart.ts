// A real etcd cluster as Bitnami's chart lays it out, with an application that uses it.
//
// As in that chart: a Helm release with the StatefulSet N with Pods N-0 and so on, the Services N and N-headless, PVCs data-N-0 mounted at
// /bitnami/etcd, uid 1001, the Secrets N (etcd-root-password) and N-jwt-token, RS256 tokens, and a start script that adds
// a removed member again. The image, that script and the probes are this test's own, and there is no NetworkPolicy or Helm hook.

import { generateKeyPairSync } from "node:crypto";
import { chown, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { Authority } from "../../node/network/tls/testing/authority.ts";
import { helmFor } from "../k8s/support/kubectl.ts";
import { adminKubeconfig, bedFolder } from "./bed.ts";
import { make } from "./first-cluster.ts";
import { images } from "./images.ts";
import type { Subject } from "./subject.ts";

export interface ChartOptions {
  readonly version: "3.5" | "3.6" | "3.7";
  /** With `OwnCa`, peers need certificates and the client port has TLS, too. */
  readonly tls: "None" | "OwnCa" | "SelfSignedPeers";
  /** Whether the Raft log is cut, so that a new member gets a snapshot. */
  readonly isLogCompacted: boolean;
}

export interface ApplicationReport {
  readonly acknowledged: number;
  readonly longestWaitMs: number;
  readonly problems: readonly string[];
  /** Who responds at the Service and at each host name; an error text where nobody does. */
  readonly memberIds: readonly string[];
}

export const rootPassword = "root-password";
const ordinals = [0, 1, 2];
const uid = 1_001;

const startScript = `
ctl() { etcdctl --user "root:$ROOT_PASSWORD" --endpoints "$ENDPOINTS" \${CA_FILE:+--cacert "$CA_FILE"} "$@"; }
if [ -d "$ETCD_DATA_DIR" ] && listed=$(ctl member list) && ! echo "$listed" | grep -qF "$ETCD_INITIAL_ADVERTISE_PEER_URLS"; then
  ctl member add "$ETCD_NAME" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" > /bitnami/etcd/added || exit 1
  rm -rf "$ETCD_DATA_DIR"
  eval "$(grep ^ETCD_ /bitnami/etcd/added | sed 's/^/export /')"
fi
exec "etcd-$0"`;

const securityContext = {
  runAsUser: uid,
  fsGroup: uid,
  runAsNonRoot: true,
  seccompProfile: { type: "RuntimeDefault" },
};
const restricted = { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } };

/** It has the name and the namespace of `subject`. */
export class EtcdChart {
  readonly #subject: Subject;
  readonly options: ChartOptions;

  constructor(subject: Subject, options: ChartOptions) {
    this.#subject = subject;
    this.options = options;
  }

  get #scheme(): string {
    return this.options.tls === "OwnCa" ? "https" : "http";
  }

  get serviceUrl(): string {
    return `${this.#scheme}://${this.#subject.name}.${this.#subject.namespace}.svc.cluster.local:2379`;
  }

  #hostOf(pod: string): string {
    return `${pod}.${this.#subject.name}-headless.${this.#subject.namespace}.svc.cluster.local`;
  }

  /** The variables of etcd's start script and of the application. */
  get #clientVariables(): Record<string, string> {
    const members = ordinals.map(
      (i) => `${this.#scheme}://${this.#hostOf(`${this.#subject.name}-${i}`)}:2379`,
    );
    return {
      ENDPOINTS: [this.serviceUrl, ...members].join(),
      CA_FILE: this.#scheme === "https" ? "/tls/ca.crt" : "",
    };
  }

  /** Resolves when the members require root's password and the application runs. */
  async install(): Promise<void> {
    const { name, namespace } = this.#subject;
    const jwtKey = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({
      type: "pkcs1",
      format: "pem",
    });
    await this.#subject.applySecret(`${name}-tls`, await this.#certificate());
    const selector = { "app.kubernetes.io/name": "etcd", "app.kubernetes.io/instance": name };
    const ports = [
      { name: "client", port: 2379, targetPort: "client" },
      { name: "peer", port: 2380, targetPort: "peer" },
    ];
    const object = (kind: string, suffix: string, fields: object) => ({
      apiVersion: "v1",
      kind,
      metadata: { name: name + suffix, namespace },
      ...fields,
    });
    for (const i of ordinals) await this.#provideVolume(`data-${name}-${i}`);
    await this.#installRelease([
      object("Secret", "", { stringData: { "etcd-root-password": rootPassword } }),
      object("Secret", "-jwt-token", { stringData: { "jwt-token.pem": String(jwtKey) } }),
      object("Service", "", { spec: { selector, ports } }),
      object("Service", "-headless", {
        spec: { selector, ports, clusterIP: "None", publishNotReadyAddresses: true },
      }),
      this.#statefulSet(selector),
    ]);
    await this.#subject.kubectl("rollout", "status", `statefulset/${name}`, "--timeout=5m");
    for (const words of [
      ["user", "add", `root:${rootPassword}`],
      ["user", "grant-role", "root", "root"],
      ["auth", "enable"],
    ]) {
      const tls = this.#scheme === "https" ? ["--cacert=/tls/ca.crt"] : [];
      const at = [`--endpoints=${this.#scheme}://localhost:2379`, "--command-timeout=60s", ...tls];
      await this.#subject.kubectl("exec", `${name}-0`, "--", "etcdctl", ...at, ...words);
    }
    await this.startApplication();
  }

  async startApplication(): Promise<void> {
    await make(this.#application());
    await this.#subject.waitFor(`pod/${this.#subject.name}-application`);
  }

  async #installRelease(objects: readonly object[]): Promise<void> {
    const folder = join(bedFolder, `${this.#subject.name}-chart`);
    await mkdir(join(folder, "templates"), { recursive: true });
    await writeFile(
      join(folder, "Chart.yaml"),
      stringify({ apiVersion: "v2", name: "etcd", version: "1.0.0" }),
    );
    await writeFile(
      join(folder, "templates", "objects.yaml"),
      objects.map((one) => stringify(one, { version: "1.1" })).join("---\n"),
    );
    await this.helm("install", folder);
  }

  /** Runs a command of Helm on the release, whose name is N without "-etcd". */
  async helm(command: string, ...args: readonly string[]): Promise<string> {
    const { name, namespace } = this.#subject;
    return (await helmFor(adminKubeconfig, bedFolder))(
      command,
      name.replace(/-etcd$/, ""),
      ...args,
      `--namespace=${namespace}`,
    );
  }

  /** Runs etcdctl as root in the application's Pod, through the Service. */
  etcdctl(...args: readonly string[]): Promise<string> {
    const tls = this.#scheme === "https" ? ["--cacert=/tls/ca.crt"] : [];
    const flags = [
      `--endpoints=${this.serviceUrl}`,
      `--user=root:${rootPassword}`,
      "--command-timeout=60s",
      "--dial-timeout=60s",
      ...tls,
    ];
    return this.#subject.kubectl(
      "exec",
      `${this.#subject.name}-application`,
      "--",
      "etcdctl",
      ...flags,
      ...args,
    );
  }

  async report(): Promise<ApplicationReport> {
    const address = await this.#subject.kubectl(
      "get",
      `pod/${this.#subject.name}-application`,
      "-o",
      "jsonpath={.status.podIP}",
    );
    return (await (await fetch(`http://${address}:8080`)).json()) as ApplicationReport;
  }

  /** One certificate serves the old members and the new ones, for peers and for clients. */
  async #certificate(): Promise<Record<string, string>> {
    const { name, namespace } = this.#subject;
    const folder = join(bedFolder, `${name}-tls`);
    await mkdir(folder);
    const authority = await Authority.create(folder);
    const domains = [`*.${name}-headless`, `*.${name}-peer`, name].map(
      (start) => `${start}.${namespace}.svc`,
    );
    const hosts = ["localhost", ...domains.flatMap((one) => [one, `${one}.cluster.local`])];
    const pair = await authority.issue({ name: "etcd", hosts });
    const [ca = "", cert = "", key = ""] = await Promise.all(
      [authority.caFile, pair.certFile, pair.keyFile].map((file) => readFile(file, "utf8")),
    );
    return { "ca.crt": ca, "tls.crt": cert, "tls.key": key };
  }

  /** The cluster's own provisioner hands its volumes to the uid of etcdlike. */
  async #provideVolume(claim: string): Promise<void> {
    const path = join(bedFolder, claim);
    await mkdir(path);
    await chown(path, uid, uid);
    const spec = {
      ...{
        capacity: { storage: "1Gi" },
        accessModes: ["ReadWriteOnce"],
        storageClassName: "",
        hostPath: { path },
      },
      claimRef: { namespace: this.#subject.namespace, name: claim },
    };
    await make({ apiVersion: "v1", kind: "PersistentVolume", metadata: { name: claim }, spec });
  }

  #variables(): Record<string, string> {
    const { name } = this.#subject;
    const { tls, isLogCompacted } = this.options;
    const peer = tls === "None" ? "http" : "https";
    const ownCa = {
      ...{ ETCD_CERT_FILE: "/tls/tls.crt", ETCD_KEY_FILE: "/tls/tls.key" },
      ...{ ETCD_PEER_CERT_FILE: "/tls/tls.crt", ETCD_PEER_KEY_FILE: "/tls/tls.key" },
      ...{ ETCD_PEER_TRUSTED_CA_FILE: "/tls/ca.crt", ETCD_PEER_CLIENT_CERT_AUTH: "true" },
    };
    return {
      ...this.#clientVariables,
      ROOT_PASSWORD: rootPassword,
      ETCD_DATA_DIR: "/bitnami/etcd/data",
      ETCD_AUTH_TOKEN: "jwt,priv-key=/jwt/jwt-token.pem,sign-method=RS256,ttl=60m",
      ETCD_LISTEN_CLIENT_URLS: `${this.#scheme}://0.0.0.0:2379`,
      ETCD_ADVERTISE_CLIENT_URLS: `${this.#scheme}://${this.#hostOf("$(ETCD_NAME)")}:2379,${this.serviceUrl}`,
      ETCD_LISTEN_PEER_URLS: `${peer}://0.0.0.0:2380`,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: `${peer}://${this.#hostOf("$(ETCD_NAME)")}:2380`,
      ETCD_INITIAL_CLUSTER: ordinals
        .map((i) => `${name}-${i}=${peer}://${this.#hostOf(`${name}-${i}`)}:2380`)
        .join(),
      ETCD_INITIAL_CLUSTER_TOKEN: "etcd-cluster-k8s",
      ...(isLogCompacted && { ETCD_SNAPSHOT_COUNT: "200" }),
      ...{ None: {}, OwnCa: ownCa, SelfSignedPeers: { ETCD_PEER_AUTO_TLS: "true" } }[tls],
    };
  }

  #statefulSet(labels: object): object {
    const { name, namespace } = this.#subject;
    const container = {
      name: "etcd",
      image: images.etcd,
      command: ["sh", "-c", startScript.replaceAll("$(", "$$$$("), this.options.version],
      env: [
        { name: "ETCD_NAME", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } },
        ...envOf(this.#variables()),
      ],
      ports: [
        { name: "client", containerPort: 2379 },
        { name: "peer", containerPort: 2380 },
      ],
      readinessProbe: {
        httpGet: { path: "/health", port: "client", scheme: this.#scheme.toUpperCase() },
        periodSeconds: 3,
        timeoutSeconds: 5,
      },
      securityContext: restricted,
      volumeMounts: ["jwt", "tls"]
        .map((one) => ({ name: one, mountPath: `/${one}` }))
        .concat({ name: "data", mountPath: "/bitnami/etcd" }),
    };
    const volumes = [
      { name: "jwt", secret: { secretName: `${name}-jwt-token` } },
      { name: "tls", secret: { secretName: `${name}-tls` } },
    ];
    const claim = {
      accessModes: ["ReadWriteOnce"],
      storageClassName: "",
      resources: { requests: { storage: "1Gi" } },
    };
    const spec = {
      ...{ replicas: ordinals.length, serviceName: `${name}-headless`, podManagementPolicy: "Parallel" },
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: { securityContext, enableServiceLinks: false, containers: [container], volumes },
      },
      volumeClaimTemplates: [{ metadata: { name: "data" }, spec: claim }],
    };
    return { apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name, namespace }, spec };
  }

  #application(): object {
    const { name, namespace } = this.#subject;
    const container = {
      name: "application",
      image: images.etcd,
      command: ["application"],
      env: envOf({
        ...this.#clientVariables,
        PASSWORD: rootPassword,
        FILL: this.options.isLogCompacted ? "yes" : "",
      }),
      readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 },
      securityContext: restricted,
      volumeMounts: [{ name: "tls", mountPath: "/tls" }],
    };
    const volumes = [{ name: "tls", secret: { secretName: `${name}-tls`, optional: true } }];
    const spec = { securityContext, restartPolicy: "Never", containers: [container], volumes };
    return { apiVersion: "v1", kind: "Pod", metadata: { name: `${name}-application`, namespace }, spec };
  }
}

function envOf(variables: Record<string, string>): readonly object[] {
  return Object.entries(variables).map(([name, value]) => ({ name, value }));
}
