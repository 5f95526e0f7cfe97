// The AWS SDK's client, set up for every S3-compatible server, and its errors as ServiceErrors.

import { isUtf8 } from "node:buffer";
import { readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { S3Client, type S3ClientConfig, type ServiceOutputTypes } from "@aws-sdk/client-s3";
import { backoffMs } from "../../../lib/backoff.ts";
import { withDeadline } from "../../../lib/deadline.ts";
import { createAgents, expectContinueBytesMin, timeoutsMs } from "../agents.ts";
import { CredentialsError, type Failure, ServiceError } from "../rest/bucket.ts";
import { attemptsMax } from "../rest/http-client.ts";
import { credentialsTimeoutMs } from "../rest/token-cache.ts";
import type { S3Server } from "../store.ts";

/** The SDK asks EC2's metadata service only once, although that service throttles, and it hides why it got no credentials. */
const lookups = { attemptsMax: 3, firstMs: 500, maxMs: 1_000 };

/** The services' error codes that say more than their status. Status 403 may also mean a quota, a lock or clock skew. */
const failures: ReadonlyMap<string, Failure> = new Map([
  ["NoSuchKey", "missing"],
  ["PreconditionFailed", "exists"],
  // Alibaba OSS
  ["FileAlreadyExists", "exists"],
  ["InvalidObjectState", "cold"],
  ["AccessDenied", "forbidden"],
  ["InvalidAccessKeyId", "credentials"],
  ["InvalidSecurity", "credentials"],
  ["SignatureDoesNotMatch", "credentials"],
  ["ExpiredToken", "credentials"],
  ["InvalidToken", "credentials"],
  ["InvalidTokenId", "credentials"],
  ["TokenRefreshRequired", "credentials"],
]);

export const foreignResponseText = "the response is not from S3";

export interface HttpResponse {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

/** An error without a response has no status. */
interface SdkError extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number; readonly attempts?: number };
  readonly $response?: HttpResponse;
  /** The server's error code. `name` is no substitute, because the SDK derives it from the status if there is none. */
  readonly Code?: string;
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
    // This saves a third of a small request's CPU. A command with middleware of its own must be sent with options, which bypass it.
    cacheMiddleware: true,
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
  const abandonLookup = (): Error => {
    client.config.credentials = new S3Client(config).config.credentials;
    return new Error(`got no AWS credentials within ${credentialsTimeoutMs / 1000} s`);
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
      return withDeadline(lookUpCredentials(client), credentialsTimeoutMs, abandonLookup).then(() =>
        next(request).catch(retryIfAdjustable).then(unlessPage, rethrow),
      );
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

/** The SDK caches the credentials, and keeps using them if their renewal fails. */
async function lookUpCredentials(client: S3Client): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await client.config.credentials();
      return;
    } catch (error) {
      const { name, message, Code } = error as SdkError;
      // The token service's rejection says nothing about the object, so it must not become a ServiceError.
      if (failures.has(Code ?? name)) throw new CredentialsError(`AWS gave no credentials: ${message}`);
      if (name !== "CredentialsProviderError") throw error;
      checkCredentialFiles();
      if (attempt === lookups.attemptsMax) throw error;
      await sleep(backoffMs(attempt, lookups));
    }
  }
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

/** The page of a gateway or a filter can have an ETag too. Google's S3 API gives its empty responses this content type. */
function unlessPage<T extends { readonly response: unknown; readonly output: ServiceOutputTypes }>(
  result: T,
): T {
  const { headers = {}, body } = result.response as HttpResponse;
  const { httpStatusCode, requestId } = result.output.$metadata;
  const isEmpty = httpStatusCode === 204 || headers["content-length"] === "0";
  if (isEmpty || requestId !== undefined || !headers["content-type"]?.includes("html")) return result;
  if (body instanceof Readable) body.destroy();
  throw new Error(foreignResponseText);
}

function rethrow(error: SdkError): never {
  const { $metadata, Code: code, message } = error;
  const status = $metadata?.httpStatusCode;
  if (status === undefined) throw error;
  const response = { status, wasRetried: ($metadata?.attempts ?? 1) > 1 };
  if (code === undefined) throw new ServiceError(response, { text: foreignResponseText });
  const text = message === "" || message === "UnknownError" ? code : message;
  // Without the list permission, a missing object gets this code too.
  const mayBeMissing = code === "AccessDenied";
  throw new ServiceError(response, { code, text, failure: failures.get(code), mayBeMissing });
}
