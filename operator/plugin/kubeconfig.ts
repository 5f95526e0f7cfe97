// Finds the API server, the credentials and the namespace as kubectl does: flags come before the kubeconfig.

import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import type { KubeConfig } from "@kubernetes/client-node";
import type { ApiAccess } from "../kube/access.ts";
import { type Arguments, UsageError } from "./flags.ts";
import { namesText } from "./text.ts";

export interface Target {
  readonly access: ApiAccess;
  readonly namespace: string;
  readonly usesProxy: boolean;
}

/** Rejects with an Error when a kubeconfig cannot be read, or lacks an entry that a flag names. */
export async function targetOf(given: Arguments, environment: NodeJS.ProcessEnv): Promise<Target> {
  const config = await loaded(given, environment);
  const context = entryOf("context", config.contexts, given.text("context") ?? config.currentContext);
  const cluster = entryOf("cluster", config.clusters, given.text("cluster") ?? context?.cluster);
  const user = entryOf("user", config.users, given.text("user") ?? context?.user);
  const server = given.text("server")?.replace(/^(?!\w+:\/\/)/, "https://") ?? cluster?.server;
  if (server === undefined)
    throw new Error(
      "no API server is configured: set KUBECONFIG, or pass --kubeconfig, --context or --server",
    );
  if (!/^https?:\/\//.test(server) || !URL.canParse(server))
    throw new Error(`the address of the API server must be an http or https URL, not "${server}"`);
  const overridden = (fields: Readonly<Record<string, string>>) =>
    Object.fromEntries(
      Object.entries(fields).flatMap(([field, flag]) => given.list(flag).map((text) => [field, text])),
    );
  // client-node rejects plain HTTP, as `kubectl proxy` serves it, unless verification is off.
  const skipTLSVerify =
    server.startsWith("http:") ||
    (given.text("insecure-skip-tls-verify") === undefined
      ? cluster?.skipTLSVerify === true && given.text("certificate-authority") === undefined
      : given.isSet("insecure-skip-tls-verify"));
  config.loadFromClusterAndUser(
    {
      ...{ ...cluster, name: "cluster", server, skipTLSVerify },
      ...overridden({ caFile: "certificate-authority", tlsServerName: "tls-server-name" }),
    },
    {
      ...{ ...user, name: "user" },
      ...(given.text("token") !== undefined && { exec: undefined, authProvider: undefined }),
      ...overridden({
        token: "token",
        certFile: "client-certificate",
        keyFile: "client-key",
        impersonateUser: "as",
      }),
    },
  );
  const headers = impersonationOf(given);
  return {
    namespace: given.text("namespace") || context?.namespace || "default",
    usesProxy: cluster?.proxyUrl !== undefined,
    access: {
      getCurrentCluster: () => ({ server }),
      async applyToHTTPSOptions(options) {
        await config.applyToHTTPSOptions(options).catch((cause) => {
          throw new Error("cannot get the credentials for the API server", { cause });
        });
        options.headers = { ...options.headers, ...headers };
      },
    },
  };
}

function impersonationOf(given: Arguments): Readonly<Record<string, string | string[]>> {
  const [groups, uid] = [[...given.list("as-group")], given.text("as-uid")];
  if (given.text("as") === undefined && (groups.length > 0 || uid !== undefined))
    throw new UsageError("--as-group and --as-uid need --as");
  return {
    ...(groups.length > 0 && { "Impersonate-Group": groups }),
    ...(uid && { "Impersonate-Uid": uid }),
  };
}

/** client-node's own merge rejects what kubectl accepts: a missing file, and a name that two files define. */
async function loaded(given: Arguments, environment: NodeJS.ProcessEnv): Promise<KubeConfig> {
  const { KubeConfig } = await import("@kubernetes/client-node");
  const named = given.text("kubeconfig");
  const usual = environment["KUBECONFIG"] || join(homedir(), ".kube", "config");
  const parts = (named ? [named] : usual.split(delimiter).filter(existsSync)).map((path) => {
    const part = new KubeConfig();
    try {
      // It may be a pipe, which can be read only once. An empty file is valid.
      const text = readFileSync(path, "utf8");
      if (text.trim() !== "") part.loadFromString(text);
      part.makePathsAbsolute(dirname(path));
    } catch (error) {
      // The further lines of a YAML error quote the file, which holds credentials.
      throw new Error(`cannot read the kubeconfig ${path}: ${(error as Error).message.split("\n")[0]}`);
    }
    return part;
  });
  const config = new KubeConfig();
  if (parts.length === 0 && environment["KUBERNETES_SERVICE_HOST"] && given.text("server") === undefined) {
    config.loadFromCluster();
    return config;
  }
  config.loadFromOptions({
    clusters: parts.flatMap(({ clusters }) => clusters),
    users: parts.flatMap(({ users }) => users),
    contexts: parts.flatMap(({ contexts }) => contexts),
    currentContext: parts.find(({ currentContext }) => currentContext)?.currentContext,
  });
  return config;
}

/** The first file that defines a name wins. */
function entryOf<T extends { readonly name: string }>(
  what: string,
  entries: readonly T[],
  name: string | undefined,
): T | undefined {
  if (!name) return undefined;
  const entry = entries.find((one) => one.name === name);
  if (entry !== undefined) return entry;
  throw new Error(
    `the kubeconfig has no ${what} "${name}"; it has: ${namesText(entries.map((one) => one.name))}`,
  );
}
