// Decides whether a certificate is valid for a host, as Go's VerifyHostname does. Only the SANs are used, a wildcard
// must be the whole first label, and IP addresses are compared by value.

import { isIPv4, isIPv6 } from "node:net";
import type { Certificate } from "./certificate.ts";
import { ipv4Prefix } from "./names.ts";

/** Returns true if a SAN matches `host`, which is a DNS name, or an IP address with or without brackets. */
export function isValidFor({ names }: Pick<Certificate, "names">, host: string): boolean {
  const address = addressBytes(/^\[.+\]$/.test(host) ? host.slice(1, -1) : host);
  const name = lowerCase(host);
  return names.some(({ kind, value }) => {
    if (kind === "address") return toIpv6Hex(value) === address;
    return kind === "host" && address === undefined && matches(lowerCase(value), name);
  });
}

/** Returns the 16 bytes of an IP address in hex. Returns undefined for other strings and addresses with a zone. */
export function addressBytes(text: string): string | undefined {
  if (isIPv4(text)) return ipv4Prefix + ipv4Hex(text);
  if (!isIPv6(text) || text.includes("%")) return undefined;
  const tail = text.slice(text.lastIndexOf(":") + 1);
  const groups = tail.includes(".")
    ? `${text.slice(0, -tail.length)}${ipv4Hex(tail).replace(/^..../, "$&:")}`
    : text;
  const [front = "", back] = groups
    .split("::")
    .map((half) => half.split(":").filter((group) => group !== ""));
  const after = back ?? [];
  const zeros = Array.from({ length: 8 - front.length - after.length }, () => "0");
  return [...front, ...zeros, ...after].map((group) => group.toLowerCase().padStart(4, "0")).join("");
}

function toIpv6Hex(hex: string): string {
  return hex.length === 8 ? ipv4Prefix + hex : hex;
}

function ipv4Hex(text: string): string {
  return text
    .split(".")
    .map((part) => Number(part).toString(16).padStart(2, "0"))
    .join("");
}

/** Compares a host with a DNS name in a certificate. Invalid host names only match exactly, without wildcard expansion. */
function matches(pattern: string, name: string): boolean {
  const bare = name.replace(/\.$/, "");
  if (!isHostName(bare) || !(isHostName(pattern) || isHostName(pattern.replace(/^\*\./, "")))) {
    return pattern === name && name !== "" && name !== ".";
  }
  if (!pattern.startsWith("*.")) return pattern === bare;
  const dot = bare.indexOf(".");
  return dot >= 0 && bare.slice(dot) === pattern.slice(1);
}

function isHostName(text: string): boolean {
  return text.split(".").every((label) => /^[a-z0-9_][a-z0-9_-]*$/.test(label));
}

/** Converts ASCII letters to lower case, and leaves all other characters unchanged. */
export function lowerCase(text: string): string {
  return text.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
}

/** Returns undefined when the certificate is valid for the host. Otherwise returns Go's error text. */
export function hostNameError(
  certificate: Pick<Certificate, "names" | "commonName">,
  host: string,
): string | undefined {
  if (isValidFor(certificate, host)) return undefined;
  const isAddress = addressBytes(host) !== undefined;
  const kind = isAddress ? "address" : "host";
  const valid = certificate.names
    .filter((name) => name.kind === kind)
    .map(({ value }) => (isAddress ? addressText(toIpv6Hex(value)) : value));
  if (valid.length > 0) return `x509: certificate is valid for ${valid.join(", ")}, not ${host}`;
  if (isAddress)
    return `x509: cannot validate certificate for ${host} because it doesn't contain any IP SANs`;
  return certificate.commonName === ""
    ? `x509: certificate is not valid for any names, but wanted to match ${host}`
    : "x509: certificate relies on legacy Common Name field, use SANs instead";
}

function addressText(hex: string): string {
  if (hex.startsWith(ipv4Prefix)) {
    return Array.from(Buffer.from(hex.slice(ipv4Prefix.length), "hex")).join(".");
  }
  return new URL(`http://[${hex.replace(/....(?=.)/g, "$&:")}]`).hostname.slice(1, -1);
}
