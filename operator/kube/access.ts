// Finds the API server and its credentials with client-node's KubeConfig.
import { KubeConfig } from "@kubernetes/client-node";

/** `applyToHTTPSOptions` is called for every request. It rereads the CA each time, and a Pod's token once a minute. */
export type ApiAccess = Pick<KubeConfig, "applyToHTTPSOptions"> & {
  /** Returns null if the kubeconfig names no cluster. */
  getCurrentCluster(): { readonly server: string } | null;
};

/** Uses KUBECONFIG if it is set, then ~/.kube/config, then the Pod's ServiceAccount. */
export function defaultAccess(): ApiAccess {
  const config = new KubeConfig();
  config.loadFromDefault();
  return config;
}
