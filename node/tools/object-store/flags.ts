// The flags that configure access to object storage.

import type { Arguments, Flags } from "../../common/cli/flags.ts";
import { fail } from "../command.ts";
import type { Servers } from "./store.ts";

/** The forms of a directory in object storage, for help texts. */
export const bucketForms = "s3://BUCKET[/PREFIX], gs://BUCKET[/PREFIX] or azure://ACCOUNT/CONTAINER[/PREFIX]";

export const storageHelp = `S3 credentials are looked up as in the AWS CLI, for example in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
Azure uses AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN, a workload identity, a service principal or the Azure CLI's login.
Google Cloud Storage uses GOOGLE_APPLICATION_CREDENTIALS, gcloud's application default login or the metadata server.
Requests to object storage use the proxy in HTTPS_PROXY or HTTP_PROXY, except for the hosts in NO_PROXY.`;

export const storageFlags: Flags = {
  "s3-endpoint": { value: "URL", help: "URL of the S3 server (default: AWS S3)" },
  "s3-region": { value: "REGION", default: "us-east-1", help: "region of the bucket" },
  "s3-path-style": { help: "put the bucket name in the URL's path instead of the host name" },
  "s3-sse": {
    value: "AES256|aws:kms",
    variable: "ETCDLIKE_S3_SSE",
    help: "server-side encryption of new files",
  },
  "s3-sse-kms-key-id": {
    value: "ID",
    variable: "ETCDLIKE_S3_SSE_KMS_KEY_ID",
    help: "the KMS key for aws:kms",
  },
  "azure-endpoint": {
    value: "URL",
    help: "URL of the account's Blob service (default: https://ACCOUNT.blob.core.windows.net)",
  },
  "gcs-endpoint": {
    value: "URL",
    help: "URL of Google Cloud Storage (default: https://storage.googleapis.com)",
  },
  "group-readable": {
    variable: "ETCDLIKE_GROUP_READABLE",
    help: "create backups in a directory with mode 0640 instead of 0600, and their directories with 0750",
  },
};

/** Reads the servers' settings from the flags. Throws UsageError for an invalid value. */
export function serversOf(given: Arguments): Servers {
  const sse = given.choice("s3-sse", ["AES256", "aws:kms"]);
  const sseKmsKeyId = given.value("s3-sse-kms-key-id");
  if (sseKmsKeyId !== undefined && sse !== "aws:kms") fail("--s3-sse-kms-key-id needs --s3-sse aws:kms");
  return {
    s3: {
      endpoint: given.value("s3-endpoint"),
      region: given.text("s3-region") ?? "",
      isPathStyle: given.isSet("s3-path-style"),
      sse,
      sseKmsKeyId,
    },
    azureEndpoint: endpointOf(given, "azure-endpoint"),
    gcsEndpoint: endpointOf(given, "gcs-endpoint"),
    isGroupReadable: given.isSet("group-readable"),
  };
}

function endpointOf(given: Arguments, flag: string): string | undefined {
  const text = given.value(flag);
  if (text === undefined) return undefined;
  // The value is left out of this message, because it may be a signed URL.
  if (/[?@]/.test(text))
    fail(`--${flag} must have no query and no user: credentials come from the environment`);
  if (!/^https?:\/\/[^#\s]+$/.test(text) || !URL.canParse(text))
    fail(`invalid value "${text}" for --${flag}: expected a URL that begins with https:// or http://`);
  return text;
}
