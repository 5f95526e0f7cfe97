// Finds the API server and its credentials, from the Pod's ServiceAccount or a kubeconfig.

import { existsSync, readFileSync } from "node:fs";
import type { RequestOptions } from "node:https";
import { isIPv6 } from "node:net";
import { homedir } from "node:os";
import { join } from "node:path";

/** client-node's KubeConfig also implements this interface. */
export interface ApiAccess {
  /** Returns null if the kubeconfig names no cluster. */
  getCurrentCluster(): { readonly server: string } | null;
  /** Adds the credentials and the trusted CA to a request. Called for every request. */
  applyToHTTPSOptions(options: RequestOptions): Promise<void>;
}

/** Kubernetes mounts the files of a Pod's service account here. */
const serviceAccountFolder = "/var/run/secrets/kubernetes.io/serviceaccount";
/** Kubernetes renews the token long before it expires. Its own clients reread the file at this interval. */
const rereadMs = 60_000;
/** The ports for which Kubernetes' own client assumes plain HTTP. */
const plainPorts = ["80", "8080", "8001"];

/** Uses KUBECONFIG if it is set, then ~/.kube/config, then the Pod's ServiceAccount. */
export async function defaultAccess(): Promise<ApiAccess> {
  const hasOwn = (process.env["KUBECONFIG"] ?? "") !== "" || hasKubeconfigAtHome();
  if (!hasOwn && existsSync(join(serviceAccountFolder, "token"))) return new ServiceAccount();
  // The package takes 15 MB of memory, mostly for its models, so an operator in a Pod does not load it.
  const { KubeConfig } = await import("@kubernetes/client-node");
  const config = new KubeConfig();
  config.loadFromDefault();
  return config;
}

function hasKubeconfigAtHome(): boolean {
  try {
    return existsSync(join(homedir(), ".kube", "config"));
  } catch {
    // An arbitrary uid, as OpenShift assigns it, has no home directory unless HOME is set.
    return false;
  }
}

export class ServiceAccount implements ApiAccess {
  readonly #folder: string;
  readonly #nowMs: () => number;
  #read: { readonly atMs: number; readonly token: string; readonly ca: Buffer } | undefined;

  constructor(folder: string = serviceAccountFolder, nowMs: () => number = () => performance.now()) {
    this.#folder = folder;
    this.#nowMs = nowMs;
  }

  /** Kubernetes sets both variables in every container. */
  getCurrentCluster(): { readonly server: string } | null {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
    if (host === undefined || port === undefined) return null;
    const scheme = plainPorts.includes(port) ? "http" : "https";
    return { server: `${scheme}://${isIPv6(host) ? `[${host}]` : host}:${port}` };
  }

  async applyToHTTPSOptions(options: RequestOptions): Promise<void> {
    const nowMs = this.#nowMs();
    if (this.#read === undefined || nowMs - this.#read.atMs > rereadMs) {
      const token = readFileSync(join(this.#folder, "token"), "utf8").trim();
      this.#read = { atMs: nowMs, token, ca: readFileSync(join(this.#folder, "ca.crt")) };
    }
    options.ca = this.#read.ca;
    options.headers = { ...options.headers, authorization: `Bearer ${this.#read.token}` };
  }
}
