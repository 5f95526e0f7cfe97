// Parses the names in a certificate: distinguished names, alternative names and the base names of constraints. The
// patterns for email addresses and URIs cover the usual forms and are narrower than Go's parsers.

import { isUtf8 } from "node:buffer";
import { isIP, isIPv6 } from "node:net";
import { childrenOf, type Element, hex, objectIdOf, tags } from "./der.ts";

/** A SAN or a name constraint. An IP address is 4 or 16 bytes in hex; in a constraint, a mask of equal size follows. */
export interface GeneralName {
  readonly kind: "host" | "address" | "email" | "uri" | "other";
  readonly value: string;
}

/** The hex prefix of an IPv4-mapped IPv6 address. */
export const ipv4Prefix = "00000000000000000000ffff";

const commonNameId = "550403";

/** Validates a distinguished name and returns its last common name. Throws when any attribute is malformed. */
export function readDistinguishedName(name: Element | undefined): { readonly commonName: string } {
  let commonName = "";
  for (const attribute of childrenOf(name).flatMap((set) => childrenOf(set, tags.set))) {
    const [id, value] = childrenOf(attribute);
    const text = value === undefined ? undefined : textOf(value);
    if (text === undefined)
      throw new Error(`a distinguished name with a malformed string of the tag ${value?.tag}`);
    if (objectIdOf(id) === commonNameId) commonName = text;
  }
  return { commonName };
}

const utf8StringTag = 0x0c;
const bmpStringTag = 0x1e;
const ascii = /^\p{ASCII}*$/u;

/** The characters allowed in NumericString, PrintableString, T61String and IA5String, by ASN.1 tag. */
const alphabets = new Map([
  [0x12, /^[0-9 ]*$/],
  [0x13, /^[A-Za-z0-9 &'()*+,./:=?-]*$/],
  [0x14, /^/],
  [0x16, ascii],
]);

function textOf({ tag, content }: Element): string | undefined {
  const bytes = Buffer.from(content);
  if (tag === utf8StringTag) return isUtf8(bytes) ? bytes.toString("utf8") : undefined;
  if (tag === bmpStringTag && bytes.length % 2 === 0) {
    const text = bytes.swap16().toString("utf16le");
    if (/[\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]/.test(text)) return undefined;
    return text.endsWith("\0") ? text.slice(0, -1) : text;
  }
  const text = bytes.toString("latin1");
  return alphabets.get(tag)?.test(text) ? text : undefined;
}

const nameKinds = new Map<number, GeneralName["kind"]>([
  [0x81, "email"],
  [0x82, "host"],
  [0x86, "uri"],
  [0x87, "address"],
]);

function generalName({ tag, content }: Element): GeneralName {
  const kind = nameKinds.get(tag) ?? "other";
  return {
    kind,
    value: kind === "address" || kind === "other" ? hex(content) : Buffer.from(content).toString("latin1"),
  };
}

/** Parses a subject alternative name. Throws when it is malformed. */
export function readAlternativeName(element: Element): GeneralName {
  const name = generalName(element);
  const { kind, value } = name;
  const isValid = kind === "address" ? value.length === 8 || value.length === 32 : ascii.test(value);
  if (isValid && (kind !== "uri" || uriHost(value) !== undefined)) return name;
  throw new Error(`a malformed alternative name (${kind}): ${JSON.stringify(value)}`);
}

/** Parses the base name of a name constraint. Throws when it is missing or malformed. */
export function readConstraint(element: Element | undefined): GeneralName {
  const base = element === undefined ? undefined : generalName(element);
  if (base !== undefined && isValidConstraint(base)) return base;
  throw new Error(`a malformed name constraint: ${JSON.stringify(base)}`);
}

function isValidConstraint({ kind, value }: GeneralName): boolean {
  if (kind === "other") return true;
  if (kind === "address") {
    return (value.length === 16 || value.length === 64) && /^f*[8ce]?0*$/.test(value.slice(value.length / 2));
  }
  if (kind === "email" && value.includes("@")) return isMailbox(value);
  return isDomain(value.replace(/^\.(?=.)/, "")) && (kind !== "uri" || isIP(value) === 0);
}

/** Returns true if an alternative name is well-formed enough to be compared with constraints. */
export function isComparable({ kind, value }: GeneralName): boolean {
  if (kind === "host") return isDomain(value);
  if (kind === "email") return isMailbox(value);
  if (kind !== "uri") return true;
  const host = uriHost(value) ?? "";
  return host !== "" && isIP(host) === 0;
}

/** Returns true if the text is empty, or consists of dot-separated labels of visible ASCII characters. */
function isDomain(text: string): boolean {
  return text === "" || text.split(".").every((label) => /^[!-~]+$/.test(label));
}

function isMailbox(text: string): boolean {
  const [, local, domain = ""] = /^([\w!#$%&'*+/=?^`{|}~.-]+)@(.*)$/.exec(text) ?? [];
  return local !== undefined && isDomain(local) && isDomain(domain);
}

/** Returns the host of a URI without port and brackets, "" when it has none, or undefined when the URI is malformed. */
function uriHost(uri: string): string | undefined {
  if (/[^ -~]|%(?![0-9a-f]{2})/i.test(uri)) return undefined;
  const rest = uri.replace(/^[a-z][a-z0-9+.-]*:/i, "");
  if (rest === uri && /^[^/?#]*:/.test(uri)) return undefined;
  const authority = /^\/\/([^/?#]*)/.exec(rest)?.[1] ?? "";
  const [, name, address] =
    /^(?:[\w.:~!$&'()*+,;=%@-]*@)?(?:([\w.~!$&'()*+,;=-]*)|\[([0-9a-f:.]+)\])(?::\d*)?$/i.exec(authority) ??
    [];
  if (address !== undefined) return isIPv6(address) ? address : undefined;
  return name !== undefined && isDomain(name) ? name : undefined;
}
