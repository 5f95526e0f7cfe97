// A Kubernetes control plane for one test file: a real kube-apiserver on a real etcd, and optionally the controller
// manager for tests that need garbage collection or the disruption controller. Everything listens on loopback and uses
// a temporary directory, which `stop` removes.
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort } from "../../../node/lib/testing/scratch.ts";
import { type Background, startInBackground } from "../../tools/background.ts";
import { type Member, start } from "../../tools/member.ts";
import { kubernetesVersions, toolPath } from "../../tools/toolchain.ts";
import { installCrds, kubectlFor } from "./kubectl.ts";
import { enforcePlatformRules, strictAdmissionFlags } from "./strictness.ts";

export interface ControlPlane {
  readonly dir: string;
  readonly server: string;
  readonly port: number;
  /** The CA certificate in PEM. */
  readonly ca: string;
  /** The kubeconfig of a user in system:masters. */
  readonly adminKubeconfig: string;
  readonly adminToken: string;
  /** Writes a kubeconfig for another server address (a proxy's) or token; returns its path. */
  kubeconfig(name: string, options?: { readonly server?: string; readonly token?: string }): Promise<string>;
  /** Returns a user's requests as "VERB GROUP/RESOURCE", with their response codes. Needs `withAudit`. */
  auditOf(user: string): readonly AuditedRequest[];
  /** Sends SIGKILL, because a graceful shutdown would wait for all watches to end. */
  killApiServer(): Promise<void>;
  startApiServer(): Promise<void>;
  stopControllers(): Promise<void>;
  startControllers(options?: { readonly electsLeader?: boolean }): Promise<void>;
  stop(): Promise<void>;
}

export interface AuditedRequest {
  readonly request: string;
  readonly code: number;
}

const readyTimeoutMs = 120_000;

/** An already running storage backend to use instead of a real etcd. */
export interface GivenStorage {
  /** The storage flags for kube-apiserver. */
  readonly flags: readonly string[];
  /** A wrapper command that execs kube-apiserver's command line. */
  readonly prefix?: readonly string[];
  /** The content of kube-apiserver's resolv.conf, for resolving the members' names. */
  readonly resolverConfig?: string;
}

export type KubernetesRelease = keyof typeof kubernetesVersions;

/** Returns the release that KUBERNETES_RELEASE names, which `node test/k8s/main.ts --release` sets. Throws for an unknown one. */
export function chosenRelease(): KubernetesRelease {
  const name = process.env["KUBERNETES_RELEASE"] ?? "usual";
  if (Object.hasOwn(kubernetesVersions, name)) return name as KubernetesRelease;
  throw new Error(`the release must be one of ${Object.keys(kubernetesVersions).join(", ")}, not "${name}"`);
}

/** The controller manager always has the default version. These controllers need no API that the other versions lack. */
const commonControllers =
  "garbagecollector,namespace,serviceaccount,serviceaccount-token,root-ca-cert-publisher,disruption,deployment,replicaset,statefulset,job," +
  "endpointslice,persistentvolume-binder,pvc-protection,pv-protection,resourcequota,clusterrole-aggregation";

/** Features that the tests use, and that are off by default in the oldest release. */
const oldestFlags = [
  "--feature-gates=RecoverVolumeExpansionFailure=true,ValidatingAdmissionPolicy=true",
  "--runtime-config=admissionregistration.k8s.io/v1beta1=true",
];

/** Returns the apiVersion of ValidatingAdmissionPolicy and its binding. */
export function policyApiVersion(): string {
  return `admissionregistration.k8s.io/${chosenRelease() === "oldest" ? "v1beta1" : "v1"}`;
}

export interface ControlPlaneOptions {
  /** The release of kube-apiserver. */
  readonly release?: KubernetesRelease;
  /**
   * Installs the checkout's CRDs, or those at this path. The controllers start afterwards, because they look for new
   * kinds only every 30 s.
   */
  readonly withCrds?: boolean | string;
  readonly withControllers?: boolean;
  readonly withAudit?: boolean;
  /** With this, the control plane is only a client of the storage, and does not enforce the rules of strictness.ts. */
  readonly storage?: GivenStorage;
  /** Additional kube-apiserver flags. */
  readonly flags?: readonly string[];
}

export async function startControlPlane(options: ControlPlaneOptions = {}): Promise<ControlPlane> {
  const dir = await mkdtemp(join(tmpdir(), "etcdlike-k8s-"));
  const port = await freePort();
  const server = `https://127.0.0.1:${port}`;
  const tokens = { admin: randomToken(), controllers: randomToken() };
  await mkdir(join(dir, "certs"));
  await writeServiceAccountKeys(dir);
  await writeFile(
    join(dir, "tokens.csv"),
    [
      `${tokens.admin},admin,admin,"system:masters"`,
      `${tokens.controllers},system:kube-controller-manager,controllers,"system:masters"`,
      "",
    ].join("\n"),
  );

  const auditPolicy = join(dir, "audit-policy.json");
  const auditLog = join(dir, "audit.log");
  await writeFile(
    auditPolicy,
    JSON.stringify({
      apiVersion: "audit.k8s.io/v1",
      kind: "Policy",
      rules: [{ level: "Metadata", omitStages: ["RequestReceived"] }],
    }),
  );

  const own: Member | undefined = options.storage === undefined ? await start({ kind: "etcd" }) : undefined;
  const storageFlags = options.storage?.flags ?? [`--etcd-servers=${own?.clientUrl}`];
  const strictFlags = own === undefined ? [] : await strictAdmissionFlags(dir);
  const release = options.release ?? chosenRelease();
  const command = await apiServerCommand(release, dir, options.storage);
  const [program = "", ...before] = [...(options.storage?.prefix ?? []), ...command];
  let apiServer: Background | undefined;
  let controllers: Background | undefined;

  const startApiServer = async () => {
    apiServer = startInBackground(
      program,
      [
        ...before,
        ...storageFlags,
        ...strictFlags,
        ...(options.flags ?? []),
        ...(release === "oldest" ? oldestFlags : []),
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        `--secure-port=${port}`,
        `--cert-dir=${join(dir, "certs")}`,
        `--token-auth-file=${join(dir, "tokens.csv")}`,
        "--authorization-mode=RBAC",
        "--service-cluster-ip-range=10.96.0.0/16",
        "--service-account-issuer=https://kubernetes.default.svc",
        `--service-account-key-file=${join(dir, "sa.pub")}`,
        `--service-account-signing-key-file=${join(dir, "sa.key")}`,
        "--endpoint-reconciler-type=none",
        ...(options.withAudit === true
          ? [
              `--audit-policy-file=${auditPolicy}`,
              `--audit-log-path=${auditLog}`,
              "--audit-log-mode=blocking",
            ]
          : []),
      ],
      { logFile: join(dir, "kube-apiserver.log") },
    );
    await untilReady(server, tokens.admin, apiServer);
  };
  const stop = async () => {
    await controllers?.stop();
    await apiServer?.kill();
    await own?.stop();
    await rm(dir, { recursive: true, force: true });
  };
  const kubeconfig: ControlPlane["kubeconfig"] = async (name, given = {}) => {
    const file = join(dir, `${name}.kubeconfig`);
    await writeFile(
      file,
      kubeconfigText({
        server: given.server ?? server,
        token: given.token ?? tokens.admin,
        ca: await readFile(join(dir, "certs", "apiserver.crt"), "utf8"),
      }),
      { mode: 0o600 },
    );
    return file;
  };
  const startControllers: ControlPlane["startControllers"] = async ({ electsLeader = false } = {}) => {
    controllers = startInBackground(
      await toolPath("kube-controller-manager"),
      [
        `--kubeconfig=${await kubeconfig("controllers", { token: tokens.controllers })}`,
        `--leader-elect=${electsLeader}`,
        "--secure-port=0",
        `--service-account-private-key-file=${join(dir, "sa.key")}`,
        `--root-ca-file=${join(dir, "certs", "apiserver.crt")}`,
        "--concurrent-gc-syncs=2",
        ...(release === "usual" ? [] : [`--controllers=${commonControllers}`]),
        ...(release === "oldest" ? ["--feature-gates=VolumeAttributesClass=false"] : []),
      ],
      { logFile: join(dir, "kube-controller-manager.log") },
    );
  };

  try {
    await startApiServer();
    const adminKubeconfig = await kubeconfig("admin");
    const { withCrds = false } = options;
    if (withCrds !== false)
      await installCrds(await kubectlFor(adminKubeconfig), withCrds === true ? undefined : withCrds);
    if (own !== undefined) await enforcePlatformRules(await kubectlFor(adminKubeconfig), policyApiVersion());
    if (options.withControllers === true) await startControllers();
    return {
      dir,
      server,
      port,
      ca: await readFile(join(dir, "certs", "apiserver.crt"), "utf8"),
      adminKubeconfig,
      adminToken: tokens.admin,
      kubeconfig,
      auditOf: (user) => auditedRequests(auditLog, user),
      async killApiServer() {
        await apiServer?.kill();
      },
      startApiServer,
      async stopControllers() {
        await controllers?.stop();
      },
      startControllers,
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** A custom resolver needs a separate mount namespace, because kube-apiserver always reads /etc/resolv.conf. */
async function apiServerCommand(
  release: KubernetesRelease,
  dir: string,
  storage: GivenStorage | undefined,
): Promise<readonly [string, ...string[]]> {
  const path = await toolPath(release === "usual" ? "kube-apiserver" : `kube-apiserver-${release}`);
  if (storage?.resolverConfig === undefined) return [path];
  const file = join(dir, "resolv.conf");
  await writeFile(file, storage.resolverConfig);
  const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
  return ["unshare", "--mount", "sh", "-c", script, file, path];
}

interface AuditLine {
  readonly verb: string;
  readonly user: { readonly username: string };
  readonly objectRef?: {
    readonly apiGroup?: string;
    readonly resource: string;
    readonly subresource?: string;
  };
  readonly responseStatus?: { readonly code: number };
}

function auditedRequests(file: string, user: string): AuditedRequest[] {
  return readFileSync(file, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as AuditLine)
    .flatMap(({ verb, user: { username }, objectRef, responseStatus }) => {
      if (username !== user || objectRef === undefined) return [];
      const { apiGroup = "", resource, subresource } = objectRef;
      const name = `${apiGroup}/${resource}${subresource === undefined ? "" : `/${subresource}`}`;
      return [{ request: `${verb} ${name}`, code: responseStatus?.code ?? 0 }];
    });
}

function randomToken(): string {
  return randomBytes(16).toString("hex");
}

async function writeServiceAccountKeys(dir: string): Promise<void> {
  const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  await writeFile(join(dir, "sa.key"), privateKey.export({ type: "pkcs8", format: "pem" }), {
    mode: 0o600,
  });
  await writeFile(join(dir, "sa.pub"), publicKey.export({ type: "spki", format: "pem" }));
}

export function kubeconfigText(of: {
  readonly server: string;
  readonly token: string;
  readonly ca: string;
}): string {
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Config",
    clusters: [
      {
        name: "bed",
        cluster: { server: of.server, "certificate-authority-data": Buffer.from(of.ca).toString("base64") },
      },
    ],
    users: [{ name: "user", user: { token: of.token } }],
    contexts: [{ name: "bed", context: { cluster: "bed", user: "user" } }],
    "current-context": "bed",
  });
}

/** Waits for /readyz. The certificate is not verified, because the server generates it during startup. */
async function untilReady(server: string, token: string, apiServer: Background): Promise<void> {
  const deadline = performance.now() + readyTimeoutMs;
  let last = "no response";
  while (performance.now() < deadline) {
    if (!apiServer.isRunning()) break;
    last = await new Promise<string>((resolve) => {
      const call = request(
        `${server}/readyz`,
        {
          rejectUnauthorized: false,
          headers: { authorization: `Bearer ${token}` },
          agent: false,
          timeout: 5_000,
        },
        (response) => {
          response.resume();
          response.on("close", () => resolve(String(response.statusCode)));
        },
      );
      call.on("timeout", () => call.destroy(new Error("no response within 5 s")));
      call.on("error", (error) => resolve(error.message));
      call.end();
    });
    if (last === "200") return;
    await sleep(100);
  }
  throw new Error(`kube-apiserver is not ready (${last}); the end of its log:\n${apiServer.tail()}`);
}
