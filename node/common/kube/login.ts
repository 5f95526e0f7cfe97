// Gets credentials that expire, from a kubeconfig's credential plugin or its oidc auth-provider.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, statSync } from "node:fs";
import { delimiter, isAbsolute, join } from "node:path";
import { text } from "node:stream/consumers";
import { isatty } from "node:tty";
import { parseDocument } from "yaml";
import type { Arguments } from "../cli/flags.ts";
import { type Exec, type Fields, isTrue, readKubeconfigs, resolveContext } from "./kubeconfig.ts";
import { fieldsOf } from "./text.ts";

/** The status of an ExecCredential. */
export interface Credential {
  readonly token?: string;
  readonly clientCertificateData?: string;
  readonly clientKeyData?: string;
  readonly expirationTimestamp?: string;
}

export function isExpired({ expirationTimestamp = "" }: Credential): boolean {
  return Date.parse(expirationTimestamp) <= Date.now();
}

/** Runs a credential plugin, and passes it `cluster` if provideClusterInfo is set. Rejects if the plugin fails. */
export async function execCredential(exec: Exec, cluster: object, environment: NodeJS.ProcessEnv) {
  const { apiVersion, command = "", args, env, installHint, interactiveMode, provideClusterInfo } = exec;
  const interactive = interactiveMode !== "Never" && isatty(0);
  if (interactiveMode === "Always" && !interactive)
    throw new Error(`${command}: interactiveMode is Always, but standard input is not a terminal`);
  // A PATH set in the kubeconfig's `env` does not apply to this lookup.
  const paths = [command, ...(environment["PATH"] ?? "").split(delimiter).map((one) => join(one, command))];
  const path = paths.find((one) => isAbsolute(one) && existsSync(one) && statSync(one).isFile());
  if (path === undefined)
    throw new Error(`${command} was not found. ${installHint ?? ""}`.replace(/\s+/g, " "));
  const spec = { interactive, ...(isTrue(provideClusterInfo) && { cluster }) };
  const child = spawn(path, args ?? [], {
    env: {
      ...environment,
      ...Object.fromEntries((env ?? []).map(({ name, value }) => [name, value ?? ""])),
      KUBERNETES_EXEC_INFO: JSON.stringify({ kind: "ExecCredential", apiVersion, spec }),
    },
    stdio: [interactive ? "inherit" : "ignore", "pipe", "inherit"],
  });
  const kill = () => child.kill();
  process.on("exit", kill);
  const ended = Promise.all([text(child.stdout), once(child, "exit")]);
  const [output, [code, signal]] = await ended.finally(() => process.off("exit", kill));
  if (code !== 0) throw new Error(`${command} exited with ${signal ?? `code ${code}`}`);
  // JSON.parse is avoided here, because its errors quote the input, which may be a credential.
  const status = parseDocument(output).toJS()?.status as Credential | undefined;
  if (status?.token || (status?.clientCertificateData && status.clientKeyData)) return status;
  throw new Error(`${command} returned neither a token nor a client certificate with its key`);
}

/** Runs kubectl to refresh an expired OIDC token, because a rotated refresh token must be saved in the kubeconfig. */
export async function oidcCredential(user: Fields, given: Arguments, environment: NodeJS.ProcessEnv) {
  const storedToken = (fields: Fields): Credential => {
    const token = String(fields["auth-provider"]?.config?.["id-token"]);
    const { exp = 0 } = fieldsOf(Buffer.from(token.split(".")[1] ?? "", "base64url").toString()) ?? {};
    return { token, expirationTimestamp: new Date(Number(exp) * 1000).toJSON() };
  };
  if (!isExpired(storedToken(user))) return storedToken(user);
  const args = ["get", "--raw=/version", ...given.toArgv(["kubeconfig", "context", "cluster", "user"])];
  await once(spawn("kubectl", args, { env: environment, stdio: ["ignore", "ignore", "inherit"] }), "exit");
  return storedToken(resolveContext(readKubeconfigs(given, environment), given).user);
}
