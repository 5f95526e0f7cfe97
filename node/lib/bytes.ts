// Functions on byte strings. Every signature has `Uint8Array`; a `Buffer` is only used inside, as a view.

export const emptyBytes: Uint8Array = new Uint8Array(0);

/** The length above which `Buffer.compare`, a native call, is faster than a JavaScript loop. */
const compareLoopBytesMax = 64;

/** Compares two byte strings as memcmp does, with the shorter one first: the result is negative, zero or positive. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  // Most keys differ in their first bytes, so a loop compares these bytes even for long keys.
  const loopBytes = Math.min(length, compareLoopBytesMax);
  for (let i = 0; i < loopBytes; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return length > compareLoopBytesMax ? Buffer.compare(a, b) : a.length - b.length;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/** Returns the smallest byte string above `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Returns the smallest byte string above all that start with `prefix`, or undefined if there is none. */
export function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return undefined;
  const end = new Uint8Array(prefix.subarray(0, last + 1));
  end[last] = (prefix[last] as number) + 1;
  return end;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function utf8(text: string): Uint8Array {
  return encoder.encode(text);
}

export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}
