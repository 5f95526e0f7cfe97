// The AWS SDK's client, set up for every S3-compatible server, and its errors as ServiceErrors.

import { isUtf8 } from "node:buffer";
import { readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { S3Client, type S3ClientConfig } from "@aws-sdk/client-s3";
import { createAgents, expectContinueBytesMin, timeoutsMs } from "../agents.ts";
import { type Failure, ServiceError } from "../rest/bucket.ts";
import { withDeadline } from "../rest/token-cache.ts";
import type { S3Server } from "../store.ts";

const attemptsMax = 5;

/** The S3 error codes for bad credentials. Status 403 alone may also mean a quota, a lock, clock skew or Glacier. */
const credentialErrorCodes = [
  "AccessDenied",
  "InvalidAccessKeyId",
  "InvalidSecurity",
  "SignatureDoesNotMatch",
  "ExpiredToken",
  "InvalidToken",
  "InvalidTokenId",
  "TokenRefreshRequired",
];

export interface HttpResponse {
  readonly headers?: Readonly<Record<string, string>>;
}

/** The SDK puts the server's error code into `name`. An error without a response has no status. */
interface SdkError extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number; readonly attempts?: number };
  readonly $response?: HttpResponse;
  /** The bucket's region, from the response body. */
  readonly Region?: string;
}

/**
 * Creates an S3 client, whose requests reject with a ServiceError if the server has responded. If the bucket is in another
 * region, the client retries there and keeps using that region.
 */
export function clientOf({ endpoint, region, isPathStyle }: S3Server): S3Client {
  const config: S3ClientConfig = {
    region: async () => region,
    forcePathStyle: isPathStyle,
    maxAttempts: attemptsMax,
    // Some servers lack AWS's default checksums. All support Content-MD5, which Object Lock requires.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    expectContinueHeader: expectContinueBytesMin,
    // Given only agent options, the SDK would ignore them for large bodies, and bypass the proxy.
    requestHandler: { ...createAgents(), ...timeoutsMs },
    ...(endpoint === undefined ? {} : { endpoint }),
  };
  const client = new S3Client(config);
  // All requests share the SDK's lookup of the credentials, which waits for ever for a `credential_process`.
  const abandonLookup = (): void => {
    client.config.credentials = new S3Client(config).config.credentials;
  };
  client.middlewareStack.add(
    (next) => (request) => {
      const tried = region;
      const retryIfAdjustable = (error: SdkError) => {
        const actual = regionOf(error) ?? tried;
        // A gateway that does not support the Expect header responds with 417.
        if (error.$metadata?.httpStatusCode === 417) client.config.expectContinueHeader = false;
        else if (actual === tried) throw error;
        region = actual;
        return next(request);
      };
      return withDeadline(client.config.credentials(), "AWS credentials", abandonLookup)
        .then(() => next(request).catch(retryIfAdjustable))
        .catch(rethrow);
    },
    { step: "initialize" },
  );
  return client;
}

/** Returns the bucket's region from a wrong-region error response, or undefined. */
function regionOf({ $metadata, $response, Region }: SdkError): string | undefined {
  const isElsewhere = [301, 307, 400].includes($metadata?.httpStatusCode ?? 0);
  return isElsewhere ? ($response?.headers?.["x-amz-bucket-region"] ?? Region) : undefined;
}

/** The SDK reads these files itself, and skips one in another encoding without a word. */
function checkCredentialFiles(): void {
  const { AWS_SHARED_CREDENTIALS_FILE: credentials, AWS_CONFIG_FILE: config } = process.env;
  const usual = (name: string) => join(homedir(), ".aws", name);
  for (const path of [credentials || usual("credentials"), config || usual("config")]) {
    if (statSync(path, { throwIfNoEntry: false })?.isFile() && !isUtf8(readFileSync(path)))
      throw new Error(`${path} is not UTF-8, which the AWS SDK needs`);
  }
}

function rethrow(error: SdkError): never {
  if (error.name === "CredentialsProviderError") checkCredentialFiles();
  const status = error.$metadata?.httpStatusCode;
  throw status === undefined ? error : new S3Error(error, status);
}

class S3Error extends ServiceError {
  readonly #isAboutCredentials: boolean;

  constructor({ name, message, $metadata }: SdkError, status: number) {
    // Some SDK errors have only a name and no message.
    const text = message === "" || message === "UnknownError" ? name : message;
    const response = { status, wasRetried: ($metadata?.attempts ?? 1) > 1 };
    super(failureOf(status, name), response, { code: text === name ? undefined : name, text });
    // The response to a HEAD request has no body, and so no error code.
    const isUnexplained = message === "UnknownError" && [400, 403].includes(status);
    if (isUnexplained)
      this.message = `HTTP ${status} without a reason; the credentials may be wrong, or the session token may have expired`;
    this.#isAboutCredentials = status === 401 || credentialErrorCodes.includes(name) || isUnexplained;
  }

  /** The code decides this, and not the failure: an expired token gets status 400, and may be renewed. */
  override get isAboutCredentials(): boolean {
    return this.#isAboutCredentials;
  }

  /** Without the list permission, a missing object gets status 403. */
  override get mayBeMissing(): boolean {
    return this.status === 403 || this.status === 404;
  }

  /** S3-compatible servers differ in the status with which they reject a request that they do not offer. */
  override get isNotAllowed(): boolean {
    return (this.status >= 400 && this.status < 500) || this.status === 501;
  }
}

function failureOf(status: number, code: string): Failure {
  if (code === "InvalidObjectState") return "cold";
  if (status === 404 && code !== "NoSuchBucket") return "missing";
  if (status === 412) return "exists";
  return [403, 404, 501].includes(status) ? "denied" : "failed";
}
