// Parses the header fields of a request. Pseudo-header fields are validated (RFC 9113, section 8) and stored as
// separate properties; the other fields are kept unchanged.

import { ErrorCode, StreamError } from "./protocol.ts";

export interface RequestHead {
  readonly method: string;
  readonly path: string;
  readonly scheme: string;
  readonly authority: string;
  /** The regular fields, as alternating names and values. */
  readonly fields: readonly string[];
  /** The value of the content-length header, or undefined if there is none. */
  readonly contentLength: number | undefined;
  /** True when the fields exceeded the size limit, in which case `fields` is truncated. */
  readonly isTooLarge: boolean;
  /** Set when an earlier request's headers differ from these only in the value of `grpc-timeout`. */
  readonly variant: { readonly of: RequestHead; readonly timeout: string } | undefined;
  /** A slot where the gRPC server caches its parsed form of these headers, which identical requests may share. */
  parsed: unknown;
}

const forbiddenHeaders: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

/** Throws StreamError when the request is malformed. */
export function requestHead(fields: readonly string[], isTooLarge: boolean): RequestHead {
  const pseudo: Record<string, string | undefined> = {
    ":method": undefined,
    ":scheme": undefined,
    ":authority": undefined,
    ":path": undefined,
  };
  let regularFrom = 0;
  while (regularFrom < fields.length && (fields[regularFrom] as string).startsWith(":")) {
    const name = fields[regularFrom] as string;
    if (!(name in pseudo)) throw malformed(`the pseudo-header field ${name}`);
    if (pseudo[name] !== undefined) throw malformed(`${name} twice`);
    pseudo[name] = checkedValue(name, fields[regularFrom + 1] as string);
    regularFrom += 2;
  }
  const regular = fields.slice(regularFrom);
  const contentLength = checkRegularFields(regular);
  const { ":method": method, ":scheme": scheme, ":path": path, ":authority": authority } = pseudo;
  if (isTooLarge) {
    const known = {
      method: method ?? "",
      path: path ?? "",
      scheme: scheme ?? "",
      authority: authority ?? "",
    };
    return { ...known, fields: regular, contentLength, isTooLarge, variant: undefined, parsed: undefined };
  }
  if (method === undefined || scheme === undefined || path === undefined) {
    throw malformed("a request without one of :method, :scheme, :path");
  }
  if (path === "") throw malformed("an empty :path");
  return {
    method,
    path,
    scheme,
    authority: authority ?? "",
    fields: regular,
    contentLength,
    isTooLarge,
    variant: undefined,
    parsed: undefined,
  };
}

/** Copies the parsed headers `of` for a request whose `fields` differ only in the timeout at index `valueAt`. */
export function variantOf(of: RequestHead, fields: readonly string[], valueAt: number): RequestHead {
  const timeout = checkedValue(fields[valueAt - 1] as string, fields[valueAt] as string);
  return {
    method: of.method,
    path: of.path,
    scheme: of.scheme,
    authority: of.authority,
    fields: fields.slice(fields.length - of.fields.length),
    contentLength: of.contentLength,
    isTooLarge: false,
    variant: { of, timeout },
    parsed: undefined,
  };
}

/** Throws StreamError when trailers are malformed. They may not have pseudo-header fields. */
export function checkTrailers(fields: readonly string[]): void {
  checkRegularFields(fields);
}

function checkRegularFields(fields: readonly string[]): number | undefined {
  let contentLength: number | undefined;
  for (let i = 0; i < fields.length; i += 2) {
    const name = fields[i] as string;
    const value = checkedValue(name, fields[i + 1] as string);
    if (!isToken(name)) throw malformed(`the field name ${JSON.stringify(name)}`);
    if (forbiddenHeaders.has(name)) throw malformed(`the connection-specific field ${name}`);
    if (name === "te" && value !== "trailers") throw malformed(`te: ${value}`);
    if (name === "content-length") {
      const length = /^\d{1,15}$/.test(value) ? Number(value) : Number.NaN;
      if (Number.isNaN(length) || (contentLength ?? length) !== length)
        throw malformed(`content-length ${value}`);
      contentLength = length;
    }
  }
  return contentLength;
}

/** Returns true if a field name has only lower-case letters, digits and token symbols (RFC 9110, section 5.6.2). */
function isToken(name: string): boolean {
  if (name.length === 0) return false;
  for (let i = 0; i < name.length; i++) if (tokenCharacters[name.charCodeAt(i)] !== 1) return false;
  return true;
}

const tokenCharacters = new Uint8Array(256);
for (const character of "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyz") {
  tokenCharacters[character.charCodeAt(0)] = 1;
}

function checkedValue(name: string, value: string): string {
  for (let i = 0; i < value.length; i++) {
    const code = value.charCodeAt(i);
    if ((code < 0x20 && code !== 0x09) || code === 0x7f) throw malformed(`a control character in ${name}`);
  }
  return value;
}

function malformed(what: string): StreamError {
  return new StreamError(ErrorCode.protocolError, `a malformed request: ${what}`);
}
