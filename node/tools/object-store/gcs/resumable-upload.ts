// Uploads an object of unknown size to Google Cloud Storage in parts. The service ignores bytes at an offset that it
// already has, so a request can be repeated. It may also keep only the beginning of a part, and then says how much.

import { createHash } from "node:crypto";
import { emptyBytes, utf8 } from "../../../lib/bytes.ts";
import { partBytes } from "../parts.ts";
import { headerOf, type Response } from "../rest/http-client.ts";
import { type GcsApi, type ObjectResource, resourceOf } from "./api.ts";

export interface Upload {
  /** The path and the query of the request that starts the session. */
  readonly path: string;
  readonly resource: object;
  readonly signal: AbortSignal | undefined;
}

interface Part {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** The MD5 digest of the whole object, which only the last part has. */
  readonly md5?: string;
}

const incomplete = 308;
const cancelled = 499;
/** How often in a row the service may respond without having stored another byte. */
const stallsMax = 5;
const cancelTimeoutMs = 3_000;

/** All parts but the last must have `partBytes`. On failure, the session is cancelled, and no object is created. */
export async function uploadResumably(
  api: GcsApi,
  upload: Upload,
  parts: AsyncIterable<Uint8Array>,
): Promise<{ readonly object: ObjectResource; readonly sentBytes: number }> {
  const session = { ...upload, path: await startSession(api, upload) };
  const hash = createHash("md5");
  let offset = 0;
  let last: Uint8Array = emptyBytes;
  try {
    for await (const bytes of parts) {
      hash.update(bytes);
      if (bytes.length < partBytes) last = bytes;
      else {
        await sendPart(api, session, { offset, bytes });
        offset += bytes.length;
      }
    }
    const response = await sendPart(api, session, { offset, bytes: last, md5: hash.digest("base64") });
    return { object: resourceOf(response), sentBytes: offset + last.length };
  } catch (error) {
    // If this fails too, the session expires after a week, and its data is not billed.
    const signal = AbortSignal.timeout(cancelTimeoutMs);
    await Promise.allSettled([
      api.send({ method: "DELETE", path: session.path, alsoAccepts: cancelled, signal }),
    ]);
    throw error;
  }
}

/** Returns the session's path. It is a credential, because whoever has it can write the object. */
async function startSession(api: GcsApi, { path, resource, signal }: Upload): Promise<string> {
  const headers = { "content-type": "application/json; charset=UTF-8" };
  const response = await api.send({
    method: "POST",
    path,
    headers,
    body: utf8(JSON.stringify(resource)),
    signal,
  });
  // Only the query is used, so that the data and the token go to the configured endpoint, also behind a gateway.
  const query = URL.parse(headerOf(response, "location") ?? "")?.search;
  if (!query) throw new Error("the server has not started a resumable upload");
  return path.replace(/\?.*/, "") + query;
}

/** Sends the part until the service has all of it, and returns the last response. */
async function sendPart(
  api: GcsApi,
  { path, signal }: Upload,
  { offset, bytes, md5 }: Part,
): Promise<Response> {
  const end = offset + bytes.length;
  const isLast = md5 !== undefined;
  let from = offset;
  let mostBytes = offset;
  for (let stalls = 0; stalls < stallsMax;) {
    const headers = {
      "content-range": `bytes ${from === end ? "*" : `${from}-${end - 1}`}/${isLast ? end : "*"}`,
      ...(isLast && { "x-goog-hash": `md5=${md5}` }),
    };
    const body = bytes.subarray(from - offset);
    const response = await api.send({ method: "PUT", path, headers, body, signal, alsoAccepts: incomplete });
    if (response.status !== incomplete) {
      if (isLast) return response;
      throw new Error(`the server has ended the upload after ${end} bytes, before its last part`);
    }
    const storedBytes = storedBytesOf(response);
    if (storedBytes < offset || storedBytes > end)
      throw new Error(`the server has ${storedBytes} bytes of the upload; expected ${offset} to ${end}`);
    if (storedBytes === end && !isLast) return response;
    stalls = storedBytes > mostBytes ? 0 : stalls + 1;
    mostBytes = Math.max(mostBytes, storedBytes);
    from = storedBytes;
  }
  throw new Error(`the server stores no more than ${mostBytes} bytes of the upload`);
}

/** The Range header has the last stored byte, and is missing if there is none. */
function storedBytesOf(response: Response): number {
  const lastByte = /^bytes=0-(\d+)$/.exec(headerOf(response, "range") ?? "")?.[1];
  return lastByte === undefined ? 0 : Number(lastByte) + 1;
}
