// A container in Azure Blob Storage, through its REST API. Artifacts are block blobs.

import { utf8 } from "../../../lib/bytes.ts";
import { md5Of } from "../parts.ts";
import {
  type Bucket,
  type Failure,
  ifAllowed,
  type ObjectFacts,
  type Page,
  ServiceError,
  type Write,
} from "../rest/bucket.ts";
import {
  type Headers,
  HttpClient,
  headerOf,
  queryOf,
  type Request,
  type Response,
  type SendOptions,
} from "../rest/http-client.ts";
import { RestStore } from "../rest/rest-store.ts";
import type { ArtifactLocation, ArtifactStore } from "../store.ts";
import { writeIdKey } from "../write-id.ts";
import { type Authorize, authorizerOf } from "./credentials.ts";
import { errorTextOf, type Listing, parseListing } from "./xml.ts";

/** From this version on, a listing marks directories and can contain any name. */
const apiVersion = "2021-08-06";
const pageSize = "1000";
const writeIdHeader = `x-ms-meta-${writeIdKey}`;

/** The service's error codes that say more than their status. */
const failures: ReadonlyMap<string, Failure> = new Map([
  ["BlobNotFound", "missing"],
  ["PathNotFound", "missing"],
  ["BlobAlreadyExists", "exists"],
  ["ConditionNotMet", "exists"],
  ["BlobArchived", "cold"],
  ["BlobBeingRehydrated", "cold"],
  ["AuthenticationFailed", "credentials"],
  ["AuthorizationPermissionMismatch", "forbidden"],
  ["AuthorizationResourceTypeMismatch", "forbidden"],
  ["InvalidAuthenticationInfo", "credentials"],
  ["KeyBasedAuthenticationNotPermitted", "credentials"],
  ["BlobImmutableDueToPolicy", "denied"],
  ["BlobImmutableDueToLegalHold", "denied"],
]);

interface Call extends SendOptions {
  readonly method: Request["method"];
  /** Undefined for a request about the container. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly headers?: Headers;
  readonly body?: Uint8Array;
}

export function openAzure(location: ArtifactLocation, stop: AbortSignal): ArtifactStore {
  return new RestStore(new AzureContainer(location), location, stop);
}

class AzureContainer implements Bucket {
  readonly #http = new HttpClient();
  readonly #server: URL;
  readonly #path: string;
  readonly #authorize: Authorize;

  constructor({ bucket, servers }: ArtifactLocation) {
    const [account = "", container] = bucket.split("/");
    this.#server = new URL(servers.azureEndpoint ?? `https://${account}.blob.core.windows.net`);
    this.#path = `${this.#server.pathname.replace(/\/+$/, "")}/${container}`;
    this.#authorize = authorizerOf(account, process.env);
  }

  async stat(key: string): Promise<ObjectFacts> {
    const response = notDirectory(await this.#send({ method: "HEAD", key }));
    const modifiedMs = Date.parse(headerOf(response, "last-modified") ?? "") || 0;
    return { modifiedMs, writeId: headerOf(response, writeIdHeader) };
  }

  async get(key: string): Promise<AsyncIterable<Uint8Array>> {
    return notDirectory(await this.#send({ method: "GET", key, isStreamed: true })).stream;
  }

  async put({ key, writeId, signal }: Write, body: Uint8Array): Promise<void> {
    const headers = { "x-ms-blob-type": "BlockBlob", ...createOnlyHeadersOf(writeId) };
    await this.#send({ method: "PUT", key, headers, body, signal });
  }

  async upload({ key, writeId, signal }: Write, parts: AsyncIterable<Uint8Array>): Promise<void> {
    const blockIds: string[] = [];
    for await (const body of parts) {
      // All writers of a blob share its uncommitted blocks, so the IDs must differ. They must also have one length.
      const blockid = btoa(`${writeId}${String(blockIds.length).padStart(7, "0")}`);
      await this.#send({ method: "PUT", key, query: { comp: "block", blockid }, body, signal });
      blockIds.push(blockid);
    }
    const list = blockIds.map((id) => `<Latest>${id}</Latest>`).join("");
    const body = utf8(`<?xml version="1.0" encoding="utf-8"?><BlockList>${list}</BlockList>`);
    const headers = createOnlyHeadersOf(writeId);
    await this.#send({ method: "PUT", key, query: { comp: "blocklist" }, headers, body, signal });
  }

  async delete(key: string): Promise<void> {
    // Azure deletes a blob only together with its blob snapshots.
    await this.#send({ method: "DELETE", key, headers: { "x-ms-delete-snapshots": "include" } });
  }

  async deleteLeftovers(key: string): Promise<void> {
    const listing = await ifAllowed(this.#list({ prefix: key, include: "versions" }));
    for (const { name, versionId } of listing?.blobs ?? []) {
      if (name !== key || versionId === undefined) continue;
      await ifAllowed(this.#send({ method: "DELETE", key, query: { versionid: versionId } }));
    }
  }

  /** An account with a hierarchical namespace keeps a directory after its last file is gone. */
  async deleteDirectory(prefix: string): Promise<void> {
    const key = prefix.slice(0, -1);
    const found = await ifAllowed(this.#send({ method: "HEAD", key }));
    // In a flat account, the name can be that of a file. Azure rejects the request for a directory that is not empty.
    if (found !== undefined && isDirectory(found)) await ifAllowed(this.#send({ method: "DELETE", key }));
  }

  async list(prefix: string, marker: string | undefined): Promise<Page> {
    const { blobs, nextMarker } = await this.#list({
      prefix: prefix || undefined,
      marker,
      include: "metadata",
    });
    const files = blobs
      .filter((blob) => !blob.isDirectory)
      .map(({ name, sizeBytes, modifiedMs }) => ({ name, sizeBytes, modifiedMs }));
    return { files, next: nextMarker };
  }

  async #list(query: Call["query"]): Promise<Listing> {
    const listing = { restype: "container", comp: "list", maxresults: pageSize, ...query };
    return parseListing((await this.#send({ method: "GET", query: listing })).text);
  }

  /** Rejects with a ServiceError unless the request has succeeded. */
  async #send({ method, key, query = {}, headers, body, ...options }: Call): Promise<Response> {
    const blobPath = key === undefined ? "" : `/${key.split("/").map(encodeURIComponent).join("/")}`;
    const path = [this.#path + blobPath, queryOf(query)].filter(Boolean).join("?");
    const fixed = { ...headers, "x-ms-version": apiVersion, ...(body && { "content-md5": md5Of(body) }) };
    const response = await this.#http.send(() => {
      const dated = { ...fixed, "x-ms-date": new Date().toUTCString() };
      return this.#authorize({ method, server: this.#server, path, headers: dated, body });
    }, options);
    if (response.status >= 300) throw errorOf(response);
    // Otherwise any web server that responds with 200 would seem to store the data.
    if (headerOf(response, "x-ms-request-id") === undefined)
      throw new Error(`the response of ${this.#server.host} is not from Azure Blob Storage`);
    return response;
  }
}

function createOnlyHeadersOf(writeId: string | undefined): Headers {
  return writeId === undefined ? {} : { "if-none-match": "*", [writeIdHeader]: writeId };
}

function isDirectory(response: Response): boolean {
  return headerOf(response, "x-ms-meta-hdi_isfolder")?.toLowerCase() === "true";
}

/** With a hierarchical namespace, a directory reads like an empty blob. */
function notDirectory(response: Response): Response {
  if (isDirectory(response))
    throw new ServiceError(response, { failure: "missing", text: "it is a directory" });
  return response;
}

function errorOf(response: Response): ServiceError {
  const code = headerOf(response, "x-ms-error-code");
  return new ServiceError(response, {
    code,
    text: errorTextOf(response.text),
    failure: failures.get(code ?? ""),
  });
}
