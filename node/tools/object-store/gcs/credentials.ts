// Finds Google's application default credentials: a file that GOOGLE_APPLICATION_CREDENTIALS names, the login of
// gcloud, or the metadata server, which also provides GKE's workload identity. There is no fallback after an error.

import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Environment } from "../../../common/cli/flags.ts";
import { createAgents, timeoutsMs } from "../agents.ts";
import { CredentialsError } from "../rest/bucket.ts";
import { fieldsOf, HttpClient } from "../rest/http-client.ts";
import { cached, type Token, type TokenSource } from "../rest/token-cache.ts";

/** A name instead of an address, so that a machine outside Google Cloud fails at once, and asks no other cloud's server. */
const metadataHost = "metadata.google.internal.";
const tokenPath = "/computeMetadata/v1/instance/service-accounts/default/token";

/** The source rejects with CredentialsError if the credentials are missing, malformed or rejected. */
export function tokenSourceOf(environment: Environment): TokenSource {
  const file = environment["GOOGLE_APPLICATION_CREDENTIALS"] || gcloudFileOf(environment);
  return cached(() => (file === undefined ? metadataToken(environment) : tokenFromFile(file)));
}

function gcloudFileOf({ CLOUDSDK_CONFIG, HOME }: Environment): string | undefined {
  const dir = CLOUDSDK_CONFIG || (HOME && join(HOME, ".config", "gcloud"));
  const file = dir && join(dir, "application_default_credentials.json");
  return file && existsSync(file) ? file : undefined;
}

/** Google's library would send this request through the proxy, and gives up on a server that is still starting. */
async function metadataToken({ GCE_METADATA_HOST }: Environment): Promise<Token> {
  const server = new URL(`http://${GCE_METADATA_HOST || metadataHost}`);
  const request = {
    method: "GET",
    server,
    path: tokenPath,
    headers: { "metadata-flavor": "Google" },
  } as const;
  const { status, text } = await new HttpClient({ isDirect: true })
    .send(() => request)
    .catch((error: Error) => {
      throw new Error(
        `the metadata server does not respond (${error.message}); outside Google Cloud, set ` +
          "GOOGLE_APPLICATION_CREDENTIALS or run gcloud auth application-default login",
      );
    });
  const { access_token: value, expires_in: seconds } = fieldsOf(text);
  if (status === 200 && typeof value === "string")
    return { value, expiresMs: Date.now() + Number(seconds) * 1000 };
  const reason =
    status === 200 ? "the response has no access_token" : text.trim().split("\n")[0]?.slice(0, 500);
  const message = `the metadata server gave no token: ${reason} (HTTP ${status})`;
  throw [400, 401, 403, 404].includes(status) ? new CredentialsError(message) : new Error(message);
}

/** The file is read for each token, so that a rotated key takes effect. */
async function tokenFromFile(file: string): Promise<Token> {
  const client = await clientOf(file);
  // The library's error is not passed on as a cause, because it holds the request with its assertion.
  const { token } = await client.getAccessToken().catch((error: LibraryError) => {
    const text = `Google gave no token for ${file}: ${error.message}`;
    const status = error.status ?? error.response?.status;
    const isTransient = status === undefined ? error.config !== undefined : status === 429 || status >= 500;
    throw isTransient ? new Error(text) : new CredentialsError(text);
  });
  if (!token) throw new Error(`Google gave no token for ${file}`);
  return { value: token, expiresMs: client.credentials.expiry_date ?? 0 };
}

interface LibraryError extends Error {
  readonly status?: number;
  readonly response?: { readonly status: number };
  /** Set if the library has sent a request. */
  readonly config?: unknown;
}

async function clientOf(file: string) {
  // People put the key itself into the variable, and the error would then print it.
  if (/[{\n]/.test(file))
    throw new CredentialsError(
      "GOOGLE_APPLICATION_CREDENTIALS must be the path of a file, and not its content",
    );
  const text = await readFile(file, "utf8").catch((error: Error) => {
    throw new CredentialsError(`cannot read Google's credentials: ${error.message}`);
  });
  const credentials = fieldsOf(text.trim());
  if (typeof credentials["type"] !== "string")
    throw new CredentialsError(
      `${file} is not a Google credentials file: expected JSON with the field "type"`,
    );
  const { httpAgent, httpsAgent } = createAgents();
  const transporterOptions = {
    agent: (url: URL) => (url.protocol === "https:" ? httpsAgent : httpAgent),
    timeout: timeoutsMs.connectionTimeout,
  };
  // A token exchange or an impersonation needs the wider scope.
  const scope = credentials["type"] === "service_account" ? "devstorage.read_write" : "cloud-platform";
  const { GoogleAuth } = await import("google-auth-library");
  try {
    const auth = new GoogleAuth({ scopes: `https://www.googleapis.com/auth/${scope}` });
    return auth.fromJSON(credentials, { transporterOptions });
  } catch (error) {
    throw new CredentialsError(`${file} is not a Google credentials file: ${(error as Error).message}`);
  }
}
