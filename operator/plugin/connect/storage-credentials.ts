// Gives the `etcdlike` command on this machine the credentials for a cluster's object storage. Whoever wrote the
// cluster's spec and Secrets may not be the plugin's user, so neither may lead to that user's own files or tokens.

import { credentialKeys, type ObjectStorage } from "../../render/object-storage.ts";
import { privateFile } from "./child.ts";

type Entries = Readonly<Record<string, string | undefined>>;

/** Returns the variables for the Secret's entries. An undefined value removes one of the user's. Throws if it is unfit. */
export function credentialVariablesOf(
  service: ObjectStorage["service"],
  secret: string,
  entries: Entries,
): Entries {
  const copied = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, entries[name]]));
  if (service === "s3") {
    const { required, optional } = credentialKeys.s3;
    // The user's AWS profile would override these keys, and the user's session token would not match them.
    return { ...copied([...required, ...optional]), AWS_PROFILE: undefined };
  }
  if (service === "azure") {
    const { alternatives, optional } = credentialKeys.azure;
    // Without any, the command would use the user's own login.
    if (!alternatives.some((names) => names.every((name) => entries[name]?.trim())))
      throw new Error(
        `Secret ${secret} needs ${alternatives.map((names) => names.join(" and ")).join(", or ")}`,
      );
    return { ...copied([...alternatives.flat(), ...optional]), AZURE_FEDERATED_TOKEN_FILE: undefined };
  }
  const { file } = credentialKeys.gcs;
  const text = entries[file] ?? "";
  // The other types name files and URLs, with which they can send any file of this machine anywhere.
  if (typeOf(text) !== "service_account")
    throw new Error(
      `the plugin needs the key of a service account in ${file} of Secret ${secret}; with other credentials, run etcdlike itself`,
    );
  return { GOOGLE_APPLICATION_CREDENTIALS: privateFile(file, text) };
}

/** Throws if the user's own token would go to an endpoint that only the spec names. S3 gets signatures, and no token. */
export function checkOwnCredentials(
  { service, endpoint }: ObjectStorage,
  givenEndpoint: string | undefined,
): void {
  if (service === "s3" || endpoint === undefined || givenEndpoint !== undefined) return;
  throw new Error(
    `the cluster uses workload identity, so your own credentials would go to ${endpoint}: if you trust it, pass it as --${service}-endpoint`,
  );
}

function typeOf(json: string): unknown {
  try {
    return Object(JSON.parse(json.trim())).type;
  } catch {
    return undefined;
  }
}
