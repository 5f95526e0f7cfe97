// Gets access tokens for a credentials file with Google's library, which is loaded only for this.

import { GoogleAuth, gaxios } from "google-auth-library";
import { createAgents, timeoutsMs } from "../agents.ts";
import { CredentialsError } from "../rest/bucket.ts";
import { readCredentialsFile } from "../rest/credentials-file.ts";
import { fieldsOf, isTransient } from "../rest/http-client.ts";
import type { Token } from "../rest/token-cache.ts";

// For a token exchange or an impersonation, the library creates HTTP clients that no option reaches. They would have no
// timeout, and their own rules for the proxy. Nothing else in this program uses the class.
const { request } = gaxios.Gaxios.prototype;
gaxios.Gaxios.prototype.request = function <T>(options: gaxios.GaxiosOptions = {}) {
  const { httpAgent, httpsAgent } = createAgents({ isOneShot: true });
  const agent = (url: URL) => (url.protocol === "https:" ? httpsAgent : httpAgent);
  return request.bind(this)<T>({ ...options, agent, timeout: timeoutsMs.connectionTimeout });
};

type Fields = Readonly<Record<string, unknown>>;

interface LibraryError extends Error {
  readonly status?: number;
  readonly response?: { readonly status: number };
  /** Set if the library has sent a request. */
  readonly config?: unknown;
}

/** `credentials` is the content of `file`. Rejects with CredentialsError unless a later request may succeed. */
export async function tokenFor(credentials: Fields, file: string): Promise<Token> {
  const client = clientOf(withSubjectToken(credentials), file);
  // The library's error is not passed on as a cause, because it holds the request with its assertion.
  const { token } = await client.getAccessToken().catch((error: LibraryError) => {
    const status = error.status ?? error.response?.status;
    const text = `Google gave no token for ${file}: ${error.message}${status ? ` (HTTP ${status})` : ""}`;
    const mayPass = status === undefined ? error.config !== undefined : isTransient(status) || status >= 500;
    throw mayPass ? new Error(text) : new CredentialsError(text);
  });
  if (!token) throw new Error(`Google gave no token for ${file}`);
  return { value: token, expiresMs: client.credentials.expiry_date ?? 0 };
}

function clientOf(credentials: Fields, file: string) {
  // A token exchange or an impersonation needs the wider scope.
  const scope = credentials["type"] === "service_account" ? "devstorage.read_write" : "cloud-platform";
  // The library prints warnings about files from untrusted sources. This one is the user's own, and standard error is a log.
  const { warn } = console;
  console.warn = () => {};
  try {
    return new GoogleAuth({ scopes: `https://www.googleapis.com/auth/${scope}` }).fromJSON(credentials);
  } catch (error) {
    throw new CredentialsError(`${file} is not a Google credentials file: ${(error as Error).message}`);
  } finally {
    console.warn = warn;
  }
}

/** Reads the token file of workload identity federation, because the library would read it only as plain UTF-8. */
function withSubjectToken(credentials: Fields): Fields {
  const { source_credentials: impersonator, credential_source: source, ...rest } = credentials;
  if (impersonator) return { ...credentials, source_credentials: withSubjectToken(Object(impersonator)) };
  const { file, format } = Object(source);
  if (typeof file !== "string" || file === "") return credentials;
  const text = readCredentialsFile(file, `credential_source.file (${file})`);
  const token = format?.type === "json" ? fieldsOf(text)[format.subject_token_field_name] : text;
  if (typeof token !== "string" || token === "")
    throw new CredentialsError(`${file} has no token in the format that credential_source names`);
  return { ...rest, subject_token_supplier: { getSubjectToken: async () => token } };
}
