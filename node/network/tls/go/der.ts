// Parses the subset of DER that certificates and CRLs need: one-byte tags and definite lengths. OpenSSL also accepts the looser
// BER and Go does not, so every function here throws on anything but DER.

export interface Element {
  readonly tag: number;
  /** The element's value, without its tag and length. */
  readonly content: Uint8Array;
  /** The element's full encoding, including its tag and length. */
  readonly whole: Uint8Array;
}

export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  sequence: 0x30,
  set: 0x31,
} as const;

/** Returns the consecutive elements in these bytes. Throws when the bytes are not DER. */
function elementsIn(bytes: Uint8Array): readonly Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const element = elementAt(bytes, at);
    elements.push(element);
    at += element.whole.length;
  }
  return elements;
}

/** Returns the element that starts at this offset. */
export function elementAt(bytes: Uint8Array, at: number): Element {
  const tag = byteAt(bytes, at);
  if ((tag & 0x1f) === 0x1f) throw new Error(`DER: a tag of several bytes at ${at}`);
  let start = at + 2;
  let length = byteAt(bytes, at + 1);
  if (length >= 0x80) {
    const lengthBytes = length & 0x7f;
    if (lengthBytes === 0 || lengthBytes > 4)
      throw new Error(`DER: a length of ${lengthBytes} bytes at ${at}`);
    length = 0;
    for (let i = 0; i < lengthBytes; i++) length = length * 256 + byteAt(bytes, start + i);
    if (length < 0x80 || bytes[start] === 0) throw new Error(`DER: a padded length at ${at}`);
    start += lengthBytes;
  }
  const end = start + length;
  if (end > bytes.length) throw new Error(`DER: an element ends at ${end} of ${bytes.length} bytes`);
  return { tag, content: bytes.subarray(start, end), whole: bytes.subarray(at, end) };
}

/** Returns the single element in these bytes. */
export function elementIn(bytes: Uint8Array): Element {
  const [first, ...others] = elementsIn(bytes);
  if (first === undefined || others.length > 0) throw new Error("DER: expected exactly one element");
  return first;
}

export function contentOf(element: Element | undefined, tag: number): Uint8Array {
  if (element?.tag !== tag) throw new Error(`DER: expected the tag ${tag}, got ${element?.tag}`);
  return element.content;
}

export function childrenOf(element: Element | undefined, tag: number = tags.sequence): readonly Element[] {
  return elementsIn(contentOf(element, tag));
}

/** Returns the field for each tag in `order`, or undefined if it is absent. Throws for other or misordered fields. */
export function optionalFields(
  fields: readonly Element[],
  order: readonly number[],
): readonly (Element | undefined)[] {
  let at = 0;
  const found = order.map((tag) => (fields[at]?.tag === tag ? fields[at++] : undefined));
  if (at < fields.length) throw new Error(`DER: unexpected tag ${fields[at]?.tag}`);
  return found;
}

/** Parses a BOOLEAN. An absent element counts as false. */
export function booleanOf(element: Element | undefined): boolean {
  return element !== undefined && checkedHex(element, tags.boolean, /^(00|ff)$/) === "ff";
}

/** Parses an INTEGER. Throws if it is negative or has superfluous leading zeros. */
export function unsignedOf(element: Element | undefined, tag: number = tags.integer): bigint {
  return BigInt(`0x${checkedHex(element, tag, /^(?!00[0-7])[0-7]/)}`);
}

/** Returns an unsigned integer that fits into Go's int. */
export function intOf(element: Element | undefined, tag: number = tags.integer): number {
  const value = unsignedOf(element, tag);
  if (value >= 2n ** 63n) throw new Error("DER: an integer of more than 63 bits");
  return Number(value);
}

/** Returns an OID in hex. Go limits each of its components to 31 bits, except in policy OIDs. */
export function objectIdOf(element: Element | undefined, size: "limited" | "any" = "limited"): string {
  let value = 0;
  for (const byte of contentOf(element, tags.objectId)) {
    value = value * 128 + (byte & 0x7f);
    if ((value === 0 && byte === 0x80) || (size === "limited" && value >= 2 ** 31)) {
      throw new Error("DER: an object id with a number that is padded or too large");
    }
    if (byte < 0x80) value = 0;
  }
  return checkedHex(element, tags.objectId, /[0-7].$/);
}

/** Returns the bytes of a bit string, whose unused bits must be zero. */
export function bitsOf(element: Element | undefined): Uint8Array {
  const content = contentOf(element, tags.bitString);
  const unused = byteAt(content, 0);
  if (unused > 7 || byteAt(content, content.length - 1) % 2 ** unused !== 0) {
    throw new Error(`DER: a bit string with ${unused} unused bits that are not zero`);
  }
  return content.subarray(1);
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("hex");
}

function checkedHex(element: Element | undefined, tag: number, pattern: RegExp): string {
  const text = hex(contentOf(element, tag));
  if (!pattern.test(text)) throw new Error(`DER: an invalid value for the tag ${tag}: ${text.slice(0, 40)}`);
  return text;
}

function byteAt(bytes: Uint8Array, at: number): number {
  const byte = bytes[at];
  if (byte === undefined) throw new Error(`DER: cut off at ${at} of ${bytes.length} bytes`);
  return byte;
}
