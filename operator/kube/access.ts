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
const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount";
/** How often the token file is reread, as in client-go. The kubelet rotates the token long before it expires. */
const tokenRefreshMs = 60_000;
/** The ports for which Kubernetes' own client assumes plain HTTP. */
const httpPorts = ["80", "8080", "8001"];

/** Uses KUBECONFIG if it is set, then ~/.kube/config, then the Pod's ServiceAccount. */
export async function defaultAccess(): Promise<ApiAccess> {
  const hasKubeconfig = (process.env["KUBECONFIG"] ?? "") !== "" || hasKubeconfigAtHome();
  if (!hasKubeconfig && existsSync(join(serviceAccountDir, "token"))) return new ServiceAccount();
  // client-node takes 15 MB of memory, so it is loaded on demand and never with in-cluster credentials.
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
  readonly #dir: string;
  readonly #nowMs: () => number;
  #cached: { readonly atMs: number; readonly token: string; readonly ca: Buffer } | undefined;

  constructor(dir: string = serviceAccountDir, nowMs: () => number = () => performance.now()) {
    this.#dir = dir;
    this.#nowMs = nowMs;
  }

  /** Returns the in-cluster API server URL, from two variables that Kubernetes sets in every container. */
  getCurrentCluster(): { readonly server: string } | null {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
    if (host === undefined || port === undefined) return null;
    const scheme = httpPorts.includes(port) ? "http" : "https";
    return { server: `${scheme}://${isIPv6(host) ? `[${host}]` : host}:${port}` };
  }

  async applyToHTTPSOptions(options: RequestOptions): Promise<void> {
    const nowMs = this.#nowMs();
    if (this.#cached === undefined || nowMs - this.#cached.atMs > tokenRefreshMs) {
      const token = readFileSync(join(this.#dir, "token"), "utf8").trim();
      this.#cached = { atMs: nowMs, token, ca: readFileSync(join(this.#dir, "ca.crt")) };
    }
    options.ca = this.#cached.ca;
    options.headers = { ...options.headers, authorization: `Bearer ${this.#cached.token}` };
  }
}
