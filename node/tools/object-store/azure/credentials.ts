// Finds the credentials for Azure Blob Storage in the environment, and adds them to requests. The first kind that is
// set is used, and there is no fallback to another, so that a wrong Secret never leads to a node's identity.

import { execFile } from "node:child_process";
import { createHmac } from "node:crypto";
import { promisify } from "node:util";
import type { Environment } from "../../../common/cli/flags.ts";
import { CredentialsError } from "../rest/bucket.ts";
import { fieldsOf, type Request } from "../rest/http-client.ts";
import { cached, type Token } from "../rest/token-cache.ts";

/** Returns the request with its credentials. Throws CredentialsError if they are missing, malformed or rejected. */
export type Authorize = (request: Request) => Request | Promise<Request>;

const storageResource = "https://storage.azure.com/";
const cliTimeoutMs = 60_000;

export function authorizerOf(account: string, environment: Environment): Authorize {
  // A value that was put into a Secret from a file often ends with a newline.
  const key = environment["AZURE_STORAGE_KEY"]?.trim();
  const sas = environment["AZURE_STORAGE_SAS_TOKEN"]?.trim();
  if (key) return (request) => withSharedKey(request, { account, key });
  if (sas) return (request) => withSas(request, sas);
  const tokenOf = cached(() => fetchToken(environment));
  return async (request) => {
    if (request.server.protocol !== "https:")
      throw new CredentialsError("an http:// endpoint needs AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN");
    return { ...request, headers: { ...request.headers, authorization: `Bearer ${await tokenOf()}` } };
  };
}

async function fetchToken(environment: Environment): Promise<Token> {
  if (environment["AZURE_FEDERATED_TOKEN_FILE"] || environment["AZURE_CLIENT_SECRET"])
    return (await import("./entra.ts")).applicationToken(storageResource, environment);
  // Azure's own SDKs select a managed identity with this variable.
  if (environment["AZURE_TOKEN_CREDENTIALS"]?.trim().toLowerCase() === "managedidentitycredential")
    return (await import("./entra.ts")).managedIdentityToken(storageResource, environment);
  return cliToken(environment);
}

async function cliToken(env: Environment): Promise<Token> {
  const args = ["account", "get-access-token", "--resource", storageResource, "--output", "json"];
  const { stdout } = await promisify(execFile)("az", args, { env, timeout: cliTimeoutMs }).catch(
    (error: NodeJS.ErrnoException & { readonly stderr?: string }) => {
      if (error.code !== "ENOENT")
        throw new CredentialsError(
          `the Azure CLI gave no token: ${error.stderr?.trim().split("\n")[0] || error.code}`,
        );
      throw new CredentialsError(
        "found no credentials for Azure: set AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN or AZURE_CLIENT_SECRET, " +
          "run az login, or use workload identity, whose webhook sets AZURE_FEDERATED_TOKEN_FILE",
      );
    },
  );
  const { accessToken, expires_on: expiresSeconds } = fieldsOf(stdout);
  if (typeof accessToken !== "string")
    throw new CredentialsError("the output of the Azure CLI has no accessToken");
  // Releases before 2.54 give only a local time. Their token is valid for at least five minutes.
  return { value: accessToken, expiresMs: Number(expiresSeconds) * 1000 || Date.now() + 5 * 60_000 };
}

/** `sas` is a shared access signature, with or without the URL before it. */
function withSas(request: Request, sas: string): Request {
  const query = sas.slice(sas.indexOf("?") + 1);
  if (!/^[!-~]+$/.test(query) || !new URLSearchParams(query).has("sig"))
    throw new CredentialsError(
      "AZURE_STORAGE_SAS_TOKEN is not a shared access signature: expected sv=...&sig=...",
    );
  return { ...request, path: `${request.path}${request.path.includes("?") ? "&" : "?"}${query}` };
}

/** Signs as "Authorize with Shared Key" in the REST API's reference describes. */
function withSharedKey(request: Request, { account, key }: { account: string; key: string }): Request {
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(key))
    throw new CredentialsError("AZURE_STORAGE_KEY is not an account key: expected Base64");
  const { method, headers, body } = request;
  const [path, query] = request.path.split("?");
  const standard: Readonly<Record<string, string>> = {
    ...headers,
    "content-length": body?.length ? String(body.length) : "",
  };
  const own = Object.keys(headers).filter((name) => name.startsWith("x-ms-"));
  const parameters = new URLSearchParams(query);
  parameters.sort();
  const lines = [
    method,
    ...signedHeaders.map((name) => standard[name] ?? ""),
    ...own.sort().map((name) => `${name}:${headers[name]}`),
    `/${account}${path}`,
    ...[...parameters].map(([name, value]) => `${name}:${value}`),
  ];
  const signature = createHmac("sha256", Buffer.from(key, "base64"))
    .update(lines.join("\n"))
    .digest("base64");
  return { ...request, headers: { ...headers, authorization: `SharedKey ${account}:${signature}` } };
}

const signedHeaders = [
  "content-encoding",
  "content-language",
  "content-length",
  "content-md5",
  "content-type",
  "date",
  "if-modified-since",
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "range",
];
