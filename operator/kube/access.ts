// Finds the API server and its credentials with client-node's KubeConfig.
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { KubeConfig } from "@kubernetes/client-node";
import type { ApiAccess } from "../../node/common/kube/transport.ts";
import { readTextFile } from "../../node/common/lib.ts";

/** Uses `kubeconfig`, the value of KUBECONFIG, if it is set, then ~/.kube/config, then the Pod's ServiceAccount. */
export function defaultAccess(kubeconfig: string | undefined): ApiAccess {
  const paths = kubeconfig
    ? kubeconfig.split(delimiter).filter(Boolean)
    : [join(homedir(), ".kube", "config")].filter(existsSync);
  const config = new KubeConfig();
  if (paths.length === 0) config.loadFromDefault();
  // client-node would read every file as UTF-8.
  for (const path of paths) {
    const one = new KubeConfig();
    one.loadFromString(readTextFile(path));
    one.makePathsAbsolute(dirname(path));
    config.mergeConfig(one);
  }
  return config;
}
