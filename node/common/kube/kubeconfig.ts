// Merges kubeconfigs and flags as kubectl does. client-node's parser is not used, because it drops fields such as tokenFile
// and as-groups, and rejects a file for an entry that is not in use.

import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { parseAllDocuments } from "yaml";
import type { Arguments } from "../cli/flags.ts";
import { decodeText } from "../lib.ts";
import { namesText } from "./text.ts";

/** The fields of a cluster, user or context, under their names in a kubeconfig. Empty ones are left out. */
export interface Fields {
  readonly [name: string]: unknown;
  readonly server?: string;
  readonly "proxy-url"?: string;
  readonly "tls-server-name"?: string | undefined;
  readonly extensions?: readonly { readonly name: string; readonly extension?: unknown }[];
  readonly token?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly exec?: Exec;
  readonly "auth-provider"?: { readonly name?: string; readonly config?: Fields } | undefined;
  readonly cluster?: string;
  readonly user?: string;
}

/** A credential plugin. */
export interface Exec {
  readonly apiVersion?: string;
  readonly command?: string;
  readonly args?: readonly string[] | null;
  readonly env?: readonly { readonly name: string; readonly value?: string }[] | null;
  readonly installHint?: string;
  readonly interactiveMode?: string;
  readonly provideClusterInfo?: unknown;
}

export interface Kubeconfig {
  readonly dir: string;
  readonly content: Fields;
}

const pathFields = ["certificate-authority", "client-certificate", "client-key", "tokenFile"];

/** Throws an Error if a file cannot be read. Missing files in KUBECONFIG are skipped. */
export function readKubeconfigs(given: Arguments, environment: NodeJS.ProcessEnv): readonly Kubeconfig[] {
  const named = given.text("kubeconfig");
  const fallback = environment["KUBECONFIG"] || join(homedir(), ".kube", "config");
  return (named ? [named] : fallback.split(delimiter).filter(existsSync)).map((path) => {
    try {
      const [document] = parseAllDocuments(decodeText(readFileSync(path)), {
        merge: true,
        uniqueKeys: false,
      });
      if (document?.errors[0] !== undefined) throw document.errors[0];
      return { dir: dirname(path), content: document?.toJS() ?? {} };
    } catch (error) {
      // The remaining lines of a YAML error quote the file, which contains credentials.
      throw new Error(`cannot read the kubeconfig ${path}: ${(error as Error).message.split("\n")[0]}`);
    }
  });
}

/** Returns the cluster, user and namespace in use. Throws an Error if an entry that is needed is missing. */
export function resolveContext(files: readonly Kubeconfig[], given: Arguments) {
  const entryOf = (kind: string, fallback: string | undefined, isNeeded: boolean): Fields => {
    const name = given.text(kind) || fallback;
    const entries = files.flatMap(({ dir, content }) =>
      ((content[`${kind}s`] ?? []) as Fields[]).map((one) => ({ dir, name: one?.["name"], one })),
    );
    // The first file that defines a name wins.
    const found = name ? entries.find((entry) => entry.name === name) : undefined;
    if (found !== undefined) return resolvePaths((found.one[kind] ?? {}) as Fields, found.dir);
    if (!name || !(isNeeded || given.text(kind))) return {};
    const names = namesText(entries.map((entry) => String(entry.name)));
    throw new Error(`the kubeconfig has no ${kind} "${name}"; it has: ${names}`);
  };
  const flags = (...names: readonly string[]) =>
    withoutEmpty(Object.fromEntries(names.map((name) => [name, given.text(name)])));
  const current = files.map(({ content }) => content["current-context"] as string | undefined).find(Boolean);
  const context = entryOf("context", current, true);
  const cluster: Fields = {
    ...entryOf("cluster", context["cluster"], !given.text("server")),
    ...(given.text("server") && { "tls-server-name": undefined }),
    ...(given.text("certificate-authority") && { "insecure-skip-tls-verify": false }),
    ...flags("server", "certificate-authority", "tls-server-name", "insecure-skip-tls-verify"),
  };
  const user: Fields = {
    ...entryOf("user", context["user"], false),
    ...(given.text("token") && { tokenFile: undefined, "auth-provider": undefined }),
    ...flags("token", "client-certificate", "client-key", "as", "as-uid"),
    ...withoutEmpty({ "as-groups": given.list("as-group") }),
  };
  return { cluster, user, namespace: given.text("namespace") || String(context["namespace"] ?? "default") };
}

/** Resolves an entry's file paths, and an exec command that contains a slash, against the kubeconfig's directory. */
function resolvePaths(entry: Fields, dir: string): Fields {
  const fields: Record<string, unknown> = withoutEmpty(entry);
  for (const name of pathFields) fields[name] &&= resolve(dir, String(fields[name]));
  const { exec } = entry;
  return exec?.command?.includes("/")
    ? { ...fields, exec: { ...exec, command: resolve(dir, exec.command) } }
    : fields;
}

function withoutEmpty(fields: Fields): Fields {
  const isEmpty = (value: unknown) => (value ?? "") === "" || (Array.isArray(value) && value.length === 0);
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value)));
}

/** kubectl reads YAML 1.1, in which all of these words are true. */
export function isTrue(value: unknown): boolean {
  return /^(true|yes|y|on)$/i.test(String(value));
}
