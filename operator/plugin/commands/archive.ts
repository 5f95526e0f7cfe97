// The command `archive`, which runs `etcdlike archive` on this machine with the cluster's storage credentials and key.

import { type Flags, UsageError } from "../../../node/common/cli/flags.ts";
import type { Cluster } from "../../model/objects.ts";
import { archiveIn } from "../../render/archive.ts";
import { identityKey } from "../../render/artifact.ts";
import { type ObjectStorage, objectStorageOf } from "../../render/object-storage.ts";
import { explain } from "../api.ts";
import type { Command, Context } from "../command.ts";
import { privateFile, runChild } from "../connect/child.ts";
import { secretOf } from "../connect/connection.ts";
import { checkOwnCredentials, credentialVariablesOf } from "../connect/storage-credentials.ts";
import { note } from "../terminal.ts";

export const accessFlags: Flags = {
  "s3-endpoint": { value: "URL", help: "address of the archive's S3 server as seen from this machine" },
  "azure-endpoint": { value: "URL", help: "the same for Azure Blob Storage" },
  "gcs-endpoint": { value: "URL", help: "the same for Google Cloud Storage" },
  "age-identity": {
    value: "FILE",
    help: "private key of the backup (default: the cluster's identitySecretRef)",
  },
};

const flags: Flags = {
  check: { help: "status: also fail if the archive is stale" },
  "max-lag": {
    value: "DURATION",
    help: "status: also fail if the archive's end is older than this (default with --check: 5m)",
  },
  prefix: { value: "PREFIX", help: "log: only the keys with this prefix" },
  since: { value: "TIME", help: 'log: from a time such as 2026-03-10T02:00:00Z or "10m ago"' },
  until: { value: "TIME", help: "log: up to this time" },
  timeline: { value: "N", help: "log, delete: the timeline" },
  "scratch-dir": { value: "DIR", help: "log: directory with space for two copies of the database" },
  yes: { short: "y", help: "delete: really delete; without it, only the timeline is shown" },
  ...accessFlags,
};

export const archive: Command = {
  synopsis: "(status | log | delete) [CLUSTER] [flags]",
  summary: "Lists the timelines or the changes in the continuous archive, or deletes a timeline.",
  details: `Reads the object storage from this machine, with the credentials and the private key from the cluster's Secrets. No member
has to respond. "delete" needs the cluster's name and --timeline, and cannot be undone.`,
  wordCount: [1, 2],
  flags,
  async run(context) {
    const [word = "", name] = context.words;
    if (!["status", "log", "delete"].includes(word))
      throw new UsageError(`expected status, log or delete after "archive", got "${word}"`);
    if (word === "delete" && name === undefined)
      throw new UsageError("archive delete needs the cluster's name");
    const { uri, args, environment } = await archiveAccessOf(context, await context.api.cluster(name));
    const format = context.isJson ? ["--write-out=json"] : [];
    return runChild({
      program: "etcdlike",
      args: ["archive", word, uri, ...args, ...format, ...context.given.toArgv(Object.keys(flags))],
      environment: { ...context.environment, ...environment },
    });
  },
};

/** Returns the URI, flags and variables that `etcdlike` needs to access the cluster's archive. Rejects if it cannot. */
export async function archiveAccessOf(context: Context, { metadata, spec }: Cluster) {
  const { destination, encryption } = spec.backup?.continuous ?? {};
  if (destination === undefined) throw new Error(`cluster ${metadata.name} has no spec.backup.continuous`);
  const storage = objectStorageOf(archiveIn(destination, metadata));
  if (storage === undefined) throw new Error("an archive on a PVC cannot be read from this machine");
  return storageAccessOf(context, storage, encryption?.identitySecretRef?.name);
}

/** The Secrets are in the namespace of the context's API. */
export async function storageAccessOf(
  { api, given }: Context,
  storage: ObjectStorage,
  identitySecret: string | undefined,
) {
  const { service, uri, flags, credentialsSecretRef, caSecretRef } = storage;
  const givenEndpoint = given.value(`${service}-endpoint`);
  const environment: NodeJS.ProcessEnv = { ...storage.variables };
  if (credentialsSecretRef === undefined) checkOwnCredentials(storage, givenEndpoint);
  else {
    const { name } = credentialsSecretRef;
    Object.assign(environment, credentialVariablesOf(service, name, await secretOf(api, name)));
  }
  if (caSecretRef !== undefined)
    environment["NODE_EXTRA_CA_CERTS"] = privateFile(
      "storage-ca.crt",
      (await secretOf(api, caSecretRef.name))["ca.crt"] ?? "",
    );
  if (identitySecret !== undefined && given.text("age-identity") === undefined)
    environment["ETCDLIKE_AGE_IDENTITY"] = await secretOf(api, identitySecret).then(
      (entries) => entries[identityKey],
      (error) => void note(`Warning: encrypted files cannot be read: ${explain(error)}`),
    );
  const args = flags.filter(
    (flag) => givenEndpoint === undefined || !flag.startsWith(`--${service}-endpoint=`),
  );
  return { uri, args, environment };
}
