// Finds the archive and the etcd of a Kubernetes control plane, from a Pod of the chart etcdlike-archive.

import { createServer } from "node:net";
import { kinds } from "../../kube/objects.ts";
import type * as k8s from "../../lib/manifests.ts";
import type { ObjectStorage } from "../../render/object-storage.ts";
import type { Api } from "../api.ts";
import type { Context } from "../command.ts";
import { namesText } from "../text.ts";
import { privateFile } from "./child.ts";
import { withoutConnection } from "./connection.ts";
import { forward, openTunnel, outputOf } from "./tunnel.ts";

const labelSelector = "app.kubernetes.io/name=etcdlike-archive,app.kubernetes.io/component=archiver";
const identityAnnotation = "etcdlike.io/identity-secret";
const container = "archiver";
const services = { "s3:": "s3", "azure:": "azure", "gs:": "gcs" } as const;

interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec: k8s.PodSpec;
  readonly status: {
    readonly containerStatuses?: readonly { readonly state?: { readonly running?: object } }[];
  };
}

export interface Archiver {
  /** For the archiver's namespace. */
  readonly api: Api;
  readonly pod: Pod;
}

/** Rejects unless exactly one release of the chart has a running Pod. */
export async function findArchiver({ api, given }: Context): Promise<Archiver> {
  const query = { labelSelector, fieldSelector: "status.phase=Running" };
  const { items } = await api.request<{ items: readonly Pod[] }>({
    method: "GET",
    path: `/api/v1/${kinds.pod.plural}`,
    query,
  });
  // Anyone can give a Pod these labels, but only an administrator can give it the node's network and files.
  const pods = items.filter(
    ({ spec }) => spec.hostNetwork === true && spec.volumes?.some(({ hostPath }) => hostPath !== undefined),
  );
  const releases = Map.groupBy(
    pods,
    ({ metadata }) => `${metadata.namespace}/${metadata.labels["app.kubernetes.io/instance"]}`,
  );
  const wanted = given.text("archiver") ?? (releases.size === 1 ? [...releases.keys()][0] : undefined);
  const candidates = releases.get(wanted ?? "") ?? [];
  const pod = candidates.find(({ status }) => status.containerStatuses?.[0]?.state?.running) ?? candidates[0];
  if (pod !== undefined) return { api: api.in(pod.metadata.namespace), pod };
  if (releases.size === 0)
    throw new Error(
      'no Pod of the chart etcdlike-archive is running: without it, run "etcdlike undo" with the endpoints and certificates of etcd',
    );
  throw new Error(
    `name a release of the chart etcdlike-archive with --archiver: ${namesText([...releases.keys()])}`,
  );
}

function argsOf({ spec }: Pod): readonly string[] {
  return spec.containers.find(({ name }) => name === container)?.args ?? [];
}

function flagOf(pod: Pod, name: string): string | undefined {
  return argsOf(pod)
    .find((arg) => arg.startsWith(`--${name}=`))
    ?.slice(name.length + 3);
}

/** Throws if the archive is not in object storage. */
export function storageOf({ pod }: Archiver): {
  readonly storage: ObjectStorage;
  readonly identitySecret: string | undefined;
} {
  const [uri = "", ...args] = argsOf(pod);
  const [, service] = Object.entries(services).find(([scheme]) => uri.startsWith(`${scheme}//`)) ?? [];
  if (service === undefined) throw new Error("an archive on a volume cannot be read from this machine");
  const secretOf = (volume: string) =>
    pod.spec.volumes?.find(({ name }) => name === volume)?.secret?.secretName;
  const credentials = pod.spec.containers[0]?.envFrom?.[0]?.secretRef?.name ?? secretOf("gcs-credentials");
  const [ca, endpoint] = [secretOf(`${service}-ca`), flagOf(pod, `${service}-endpoint`)];
  const storage = {
    service,
    uri,
    flags: args.filter((arg) => /^--(s3-region|s3-path-style|(s3|azure|gcs)-endpoint)(=|$)/.test(arg)),
    variables: {},
    ...(endpoint && { endpoint }),
    ...(credentials && { credentialsSecretRef: { name: credentials } }),
    ...(ca && { caSecretRef: { name: ca } }),
  };
  return { storage, identitySecret: pod.metadata.annotations?.[identityAnnotation] };
}

/** Forwards a port to the etcd on the archiver's node, and copies the archiver's certificates. Both last until the process exits. */
export async function connectToEtcd(
  { api, pod }: Archiver,
  environment: NodeJS.ProcessEnv,
): Promise<NodeJS.ProcessEnv> {
  const { name } = pod.metadata;
  const [, scheme, etcdPort = "2379"] =
    /^(https?):.*?(?::(\d+))?$/.exec(flagOf(pod, "endpoints") ?? "") ?? [];
  const copyOf = async (flag: string) => {
    const path = flagOf(pod, flag);
    return (
      path &&
      privateFile(`etcd-${flag}`, await outputOf(api, { pod: name, container, command: ["cat", path] }))
    );
  };
  const [cacert, cert, key] = await Promise.all(["cacert", "cert", "key"].map(copyOf));
  const port = await forward(name, { server: createServer(), event: "connection" }, () =>
    openTunnel(api, name, Number(etcdPort)),
  );
  return {
    ...withoutConnection(environment),
    ETCDCTL_ENDPOINTS: `${scheme}://127.0.0.1:${port}`,
    ETCDCTL_CACERT: cacert,
    ETCDCTL_CERT: cert,
    ETCDCTL_KEY: key,
  };
}
