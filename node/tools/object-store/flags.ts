// The flags that configure access to object storage.

import type { Arguments, Flags } from "../../common/cli/flags.ts";
import { fail } from "../command.ts";
import type { S3Server } from "./store.ts";

export const storageHelp = `S3 credentials are looked up as in the AWS CLI, for example in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
Requests to S3 use the proxy in HTTPS_PROXY or HTTP_PROXY, except for the hosts in NO_PROXY.`;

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
};

/** Reads the S3 server settings from the flags. Throws UsageError for an invalid value. */
export function serverOf(given: Arguments): S3Server {
  const [sse, sseKmsKeyId] = [
    given.choice("s3-sse", ["AES256", "aws:kms"]),
    given.value("s3-sse-kms-key-id"),
  ];
  if (sseKmsKeyId !== undefined && sse !== "aws:kms") fail("--s3-sse-kms-key-id needs --s3-sse aws:kms");
  return {
    ...{ sse, sseKmsKeyId },
    endpoint: given.value("s3-endpoint"),
    region: given.text("s3-region") ?? "",
    isPathStyle: given.isSet("s3-path-style"),
  };
}
