// Parses values from the command line, the environment and the configuration file, with the rules and error messages of
// Go's flag package, which etcd users know.

import { isIP } from "node:net";

/** The texts that Go's `strconv.ParseBool` accepts. */
const booleanTexts = new Map<string, boolean>([
  ...["1", "t", "T", "TRUE", "true", "True"].map((text) => [text, true] as const),
  ...["0", "f", "F", "FALSE", "false", "False"].map((text) => [text, false] as const),
]);

export type Parsed<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: string };

export function parseBoolean(text: string): Parsed<boolean> {
  const value = booleanTexts.get(text);
  return value === undefined ? failed("parse error") : { ok: true, value };
}

export interface IntegerRange {
  readonly min: bigint;
  readonly max: bigint;
}

export const uint64: IntegerRange = { min: 0n, max: 0xffff_ffff_ffff_ffffn };
export const uint32: IntegerRange = { min: 0n, max: 0xffff_ffffn };
export const int64: IntegerRange = { min: -0x8000_0000_0000_0000n, max: 0x7fff_ffff_ffff_ffffn };

/** Parses an integer with Go's base prefixes, such as 0x. Values beyond 2^53 are clamped, which affects no setting. */
export function parseInteger(text: string, range: IntegerRange): Parsed<number> {
  const match = /^([+-]?)(0[xX][0-9a-fA-F_]+|0[bB][01_]+|0[oO]?[0-7_]*|[1-9][0-9_]*)$/.exec(text);
  if (match === null || (match[1] !== "" && range.min === 0n)) return failed("parse error");
  const digits = (match[2] as string).replaceAll("_", "").toLowerCase();
  if (/^0[xob]$/.test(digits)) return failed("parse error");
  const isOctal = /^0[0-7]+$/.test(digits);
  const magnitude = BigInt(isOctal ? `0o${digits.slice(1)}` : digits);
  const value = match[1] === "-" ? -magnitude : magnitude;
  const number = numberWithin(value, range);
  return number === undefined ? failed("value out of range") : { ok: true, value: number };
}

/** Returns the value as a number, saturating at +-MAX_SAFE_INTEGER, or undefined when it is outside the range. */
export function numberWithin(value: bigint, range: IntegerRange): number | undefined {
  if (value < range.min || value > range.max) return undefined;
  const bound = BigInt(Number.MAX_SAFE_INTEGER);
  if (value > bound) return Number.MAX_SAFE_INTEGER;
  return value < -bound ? -Number.MAX_SAFE_INTEGER : Number(value);
}

const unitMs = new Map([
  ["ns", 1e-6],
  ["us", 1e-3],
  ["µs", 1e-3],
  ["μs", 1e-3],
  ["ms", 1],
  ["s", 1000],
  ["m", 60_000],
  ["h", 3_600_000],
]);

/** Parses a duration as Go writes it ("1m30s", "100ms", "0") and returns milliseconds. */
export function parseGoDurationMs(text: string): Parsed<number> {
  const match = /^([+-]?)((?:(?:\d+\.?\d*|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+|0)$/.exec(text);
  if (match === null) return failed("parse error");
  let totalMs = 0;
  for (const part of (match[2] as string).matchAll(/(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)/g)) {
    totalMs += Number(part[1]) * (unitMs.get(part[2] as string) as number);
  }
  return { ok: true, value: match[1] === "-" ? -totalMs : totalMs };
}

/** A parsed endpoint URL. `text` is the original URL with a lower-case scheme, which members advertise and compare. */
export interface EndpointUrl {
  readonly text: string;
  readonly scheme: "http" | "https" | "unix" | "unixs";
  /** A host name, an IP address without brackets, or the path of a unix socket. */
  readonly host: string;
  /** The port; zero for a unix socket. */
  readonly port: number;
}

/** Parses comma-separated URLs and sorts them by text, as etcd does. */
export function parseUrls(text: string): Parsed<readonly EndpointUrl[]> {
  if (text === "") return { ok: true, value: [] };
  const urls: EndpointUrl[] = [];
  for (const part of text.split(",")) {
    const parsed = parseUrl(part.trim());
    // The error would quote a part of a password that contains a comma.
    if (!parsed.ok)
      return text.includes("@")
        ? failed("URL must have the form scheme://host:port, without a login")
        : parsed;
    if (!urls.some((url) => url.text === parsed.value.text)) urls.push(parsed.value);
  }
  urls.sort((a, b) => (a.text < b.text ? -1 : 1));
  return { ok: true, value: urls };
}

function parseUrl(given: string): Parsed<EndpointUrl> {
  const match = /^(http|https|unix|unixs):\/\/([^/?#]*)(.*)$/i.exec(given);
  if (match === null) return failed(`URL scheme must be http, https, unix, or unixs: ${given}`);
  const [, writtenScheme, authority, rest] = match as unknown as [string, string, string, string];
  const scheme = writtenScheme.toLowerCase() as EndpointUrl["scheme"];
  const text = withLowerScheme(given);
  if (scheme === "unix" || scheme === "unixs") {
    return { ok: true, value: { text, scheme, host: authority + rest, port: 0 } };
  }
  const hostPort = /^(?:\[([^\]]*)\]|([^:[\]]*)):([0-9]*)$/.exec(authority);
  if (hostPort === null) return failed(`URL address does not have the form "host:port": ${text}`);
  if (rest !== "") return failed(`URL must not contain a path: ${text}`);
  const port = Number(hostPort[3]);
  if (port > 65_535) return failed(`invalid port ${port} in ${text}`);
  return { ok: true, value: { text, scheme, host: hostPort[1] ?? (hostPort[2] as string), port } };
}

export function withLowerScheme(url: string): string {
  return url.replace(/^[a-z]+:/i, (scheme) => scheme.toLowerCase());
}

/** Returns true if a socket can be bound to the host without a DNS lookup. */
export function isBindable(url: EndpointUrl): boolean {
  return url.scheme === "unix" || url.scheme === "unixs" || url.host === "localhost" || isIP(url.host) !== 0;
}

/** Splits a comma-separated string, and drops empty and repeated items. */
export function parseWords(text: string): readonly string[] {
  return [...new Set(text.split(",").filter((word) => word !== ""))];
}

function failed(error: string): { readonly ok: false; readonly error: string } {
  return { ok: false, error };
}
