// Builds the header fields of gRPC error responses.

import type { ApiError } from "../../api/errors.ts";
import { utf8 } from "../../lib/bytes.ts";
import { statusNumber } from "./status.ts";

/** The length at which error messages are truncated, because they may quote bytes that the client sent. */
const messageCharactersMax = 4096;

/** Returns the trailers that end a call with an error after the response headers were sent. */
export function trailersOf(error: ApiError): readonly string[] {
  return ["grpc-status", String(statusNumber(error.code)), "grpc-message", percentEncoded(error.message)];
}

/** Returns the single header block of a Trailers-Only error response. */
export function trailersOnly(error: ApiError, contentType: string, httpStatus = 200): readonly string[] {
  return [":status", String(httpStatus), "content-type", contentType, ...trailersOf(error)];
}

/** Encodes text as UTF-8, and writes the percent sign and all bytes other than printable ASCII as %XX. */
function percentEncoded(text: string): string {
  const short = text.length > messageCharactersMax ? text.slice(0, messageCharactersMax) : text;
  if (/^[ -$&-~]*$/.test(short)) return short;
  let encoded = "";
  for (const byte of utf8(short)) {
    const isPlain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    encoded += isPlain ? String.fromCharCode(byte) : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return encoded;
}
