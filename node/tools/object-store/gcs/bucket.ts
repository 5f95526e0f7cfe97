// A bucket in Google Cloud Storage, through its JSON API. The condition ifGenerationMatch=0 makes a write create-only.

import { utf8 } from "../../../lib/bytes.ts";
import { md5Of } from "../parts.ts";
import { type Bucket, ifAllowed, type ObjectFacts, type Page, type Write } from "../rest/bucket.ts";
import { fieldsOf, headerOf, queryOf } from "../rest/http-client.ts";
import { RestStore } from "../rest/rest-store.ts";
import type { ArtifactLocation, ArtifactStore } from "../store.ts";
import { newWriteId, writeIdKey } from "../write-id.ts";
import { GcsApi, type ObjectResource, resourceOf } from "./api.ts";
import { uploadResumably } from "./resumable-upload.ts";

type Query = Readonly<Record<string, string | undefined>>;

const contentType = "application/octet-stream";

export function openGcs(location: ArtifactLocation, stop: AbortSignal): ArtifactStore {
  return new RestStore(new GcsBucket(location), location, stop);
}

class GcsBucket implements Bucket {
  readonly #api: GcsApi;
  readonly #objects: string;

  constructor({ bucket, servers }: ArtifactLocation) {
    this.#api = new GcsApi(servers.gcsEndpoint);
    this.#objects = `/storage/v1/b/${bucket}/o`;
  }

  async stat(key: string): Promise<ObjectFacts> {
    const object = resourceOf(await this.#api.send({ method: "GET", path: this.#pathOf(key) }));
    return { modifiedMs: modifiedMsOf(object), writeId: object.metadata?.[writeIdKey] };
  }

  async get(key: string): Promise<AsyncIterable<Uint8Array>> {
    const path = this.#pathOf(key, { alt: "media" });
    return (await this.#api.send({ method: "GET", path, isStreamed: true })).stream;
  }

  async put(write: Write, content: Uint8Array): Promise<void> {
    const boundary = newWriteId();
    const resource = JSON.stringify({ ...newResourceOf(write), md5Hash: md5Of(content) });
    const body = Buffer.concat([
      utf8(`--${boundary}\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n${resource}\r\n`),
      utf8(`--${boundary}\r\nContent-Type: ${contentType}\r\n\r\n`),
      content,
      utf8(`\r\n--${boundary}--\r\n`),
    ]);
    const headers = { "content-type": `multipart/related; boundary=${boundary}` };
    const path = this.#uploadPathOf(write, "multipart");
    resourceOf(await this.#api.send({ method: "POST", path, headers, body, signal: write.signal }));
  }

  async upload(write: Write, parts: AsyncIterable<Uint8Array>): Promise<void> {
    const path = this.#uploadPathOf(write, "resumable");
    const upload = { path, resource: newResourceOf(write), signal: write.signal };
    const { object, sentBytes } = await uploadResumably(this.#api, upload, parts);
    if (Number(object.size) === sentBytes) return;
    // Google's service checks the hash, but an emulator may have appended a repeated part.
    await ifAllowed(this.#delete(write.key, object.generation));
    throw new Error(`the server has stored ${object.size} bytes instead of ${sentBytes}`);
  }

  async delete(key: string): Promise<void> {
    await this.#delete(key, undefined);
  }

  async deleteLeftovers(key: string): Promise<void> {
    const listing = await ifAllowed(this.#list({ prefix: key, versions: "true" }));
    for (const { name, generation } of listing?.items ?? []) {
      if (name === key && generation !== undefined) await ifAllowed(this.#delete(key, generation));
    }
  }

  /** A bucket with a hierarchical namespace keeps empty folders, but does not list them as objects. */
  async deleteDirectory(): Promise<void> {}

  async list(prefix: string, pageToken: string | undefined): Promise<Page> {
    const { items = [], nextPageToken } = await this.#list({ prefix, pageToken });
    const files = items.map((object) => ({
      name: object.name,
      sizeBytes: Number(object.size ?? 0),
      modifiedMs: modifiedMsOf(object),
    }));
    return { files, next: nextPageToken || undefined };
  }

  async #list(
    query: Query,
  ): Promise<{ readonly items?: readonly ObjectResource[]; readonly nextPageToken?: string }> {
    const fields = "kind,nextPageToken,items(name,size,generation,timeCreated)";
    const path = `${this.#objects}?${queryOf({ ...query, fields })}`;
    const page = fieldsOf((await this.#api.send({ method: "GET", path })).text);
    if (page["kind"] !== "storage#objects")
      throw new Error("the response is not a listing of Google Cloud Storage");
    return page;
  }

  async #delete(key: string, generation: string | undefined): Promise<void> {
    const response = await this.#api.send({ method: "DELETE", path: this.#pathOf(key, { generation }) });
    // An emulator responds with status 200 and JSON.
    if (response.status !== 204 && !headerOf(response, "content-type")?.includes("json"))
      throw new Error("the response is not from Google Cloud Storage");
  }

  #pathOf(key: string, query: Query = {}): string {
    return [`${this.#objects}/${encodeURIComponent(key)}`, queryOf(query)].filter(Boolean).join("?");
  }

  #uploadPathOf({ writeId }: Write, uploadType: "multipart" | "resumable"): string {
    const ifGenerationMatch = writeId === undefined ? undefined : "0";
    return `/upload${this.#objects}?${queryOf({ uploadType, ifGenerationMatch })}`;
  }
}

function newResourceOf({ key, writeId }: Write) {
  return { name: key, contentType, ...(writeId && { metadata: { [writeIdKey]: writeId } }) };
}

function modifiedMsOf({ timeCreated = "" }: ObjectResource): number {
  return Date.parse(timeCreated) || 0;
}
