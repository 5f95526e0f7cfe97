// The operator's flags.
import { parseArgs } from "node:util";
import type { Settings } from "./model/observation.ts";

export interface OperatorSettings extends Required<Omit<Settings, "operator">> {
  readonly leaseNamespace: string;
  readonly leaseName: string;
  readonly listenHost: string;
  readonly listenPort: number;
  readonly workers: number;
}

export const usage = `etcdlike-operator [flags]
  --namespaces A,B                  namespaces to watch (default: all namespaces)
  --lease-namespace NAME            namespace of the leader election Lease (default: default)
  --lease-name NAME                 name of the leader election Lease (default: etcdlike-operator)
  --member-image-repository R       member image for clusters that do not set spec.image.repository (default: etcdlike)
  --allowed-image-repositories A,B  image repositories, or path prefixes of them, that clusters may use (default: any)
  --snapshot-service-accounts A,B   ServiceAccounts that snapshots may use to access object storage (default: none)
  --allow-pod-templates             allow clusters to patch their Pods with spec.template.pod
  --pod-ids fixed|platform          run Pods with UID and GID 65532, or let the platform assign them, as OpenShift does (default: fixed)
  --ip-family ipv4|ipv6             primary IP family of the Pods (default: that of the API server's address)
  --listen HOST:PORT                address for /livez, /readyz and /metrics (default: 0.0.0.0:8080, or [::]:8080 with IPv6)
  --workers N                       number of clusters to reconcile concurrently, 1 to 64 (default: 4)

etcdlike-operator remove-all [--namespaces A,B]
  Deletes all clusters, snapshots, schedules, restores and defragmentations, and waits until they are gone.
`;

/** Throws an Error that names the flag, its value and what was expected. */
export function settingsOf(
  argv: readonly string[],
  /** The API server's address from KUBERNETES_SERVICE_HOST, which gives the default IP family. */
  serverAddress = "",
): OperatorSettings {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      namespaces: { type: "string", default: "" },
      "lease-namespace": { type: "string", default: "default" },
      "lease-name": { type: "string", default: "etcdlike-operator" },
      "member-image-repository": { type: "string", default: "etcdlike" },
      "allowed-image-repositories": { type: "string", default: "" },
      "snapshot-service-accounts": { type: "string", default: "" },
      "allow-pod-templates": { type: "boolean", default: false },
      "pod-ids": { type: "string", default: "fixed" },
      "ip-family": { type: "string", default: serverAddress.includes(":") ? "ipv6" : "ipv4" },
      listen: { type: "string" },
      workers: { type: "string", default: "4" },
    },
  });
  const isIpv6 = parseChoice("ip-family", values["ip-family"], ["ipv4", "ipv6"]) === "ipv6";
  const address = values.listen ?? (isIpv6 ? "[::]:8080" : "0.0.0.0:8080");
  const listen = /^\[?(.+?)\]?:(\d{1,5})$/.exec(address);
  if (listen?.[1] === undefined || listen[2] === undefined || Number(listen[2]) > 65_535) {
    throw new Error(`--listen must be HOST:PORT, got ${JSON.stringify(address)}`);
  }
  const workers = Number(values.workers);
  if (!Number.isInteger(workers) || workers < 1 || workers > 64) {
    throw new Error(`--workers must be a number from 1 to 64, got ${JSON.stringify(values.workers)}`);
  }
  return {
    namespaces: listOf(values.namespaces),
    leaseNamespace: values["lease-namespace"],
    leaseName: values["lease-name"],
    memberImageRepository: values["member-image-repository"],
    allowedImageRepositories: listOf(values["allowed-image-repositories"]),
    isIpv6,
    snapshotServiceAccounts: listOf(values["snapshot-service-accounts"]),
    allowsPodTemplates: values["allow-pod-templates"],
    leavesIdsToPlatform: parseChoice("pod-ids", values["pod-ids"], ["fixed", "platform"]) === "platform",
    listenHost: listen[1],
    listenPort: Number(listen[2]),
    workers,
  };
}

function parseChoice(flag: string, value: string, from: readonly string[]): string {
  if (from.includes(value)) return value;
  throw new Error(`--${flag} must be ${from.join(" or ")}, got ${JSON.stringify(value)}`);
}

function listOf(text: string): readonly string[] {
  return text.split(",").filter((one) => one !== "");
}
