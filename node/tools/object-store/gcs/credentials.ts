// Finds Google's application default credentials: a file that GOOGLE_APPLICATION_CREDENTIALS names, the login of
// gcloud, or the metadata server, which also provides GKE's workload identity. There is no fallback after an error.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "../../../common/cli/flags.ts";
import { CredentialsError } from "../rest/bucket.ts";
import { readCredentialsFile } from "../rest/credentials-file.ts";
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
  const { status, text } = await new HttpClient({ isDirect: true, isOneShot: true })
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
  const credentials = fieldsOf(readCredentialsFile(file, "GOOGLE_APPLICATION_CREDENTIALS"));
  if (typeof credentials["type"] !== "string")
    throw new CredentialsError(
      `${file} is not a Google credentials file: expected JSON with the field "type"`,
    );
  return (await import("./google-auth.ts")).tokenFor(credentials, file);
}
