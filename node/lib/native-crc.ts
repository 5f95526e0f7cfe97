// CRC-32 and CRC-32C of long inputs from an optional package, which is faster than Node's zlib. A call costs about
// 0.3 us, so its CRC-32 is no faster for 300 bytes, 40% faster for 1 kB, and four times as fast for 4 kB.

import { createRequire } from "node:module";
import { crc32 } from "node:zlib";

/** Continues the running checksum `crc`, and returns it unsigned. */
type CrcFunction = (bytes: Uint8Array, crc: number) => number;

interface NativeCrc {
  readonly crc32: CrcFunction;
  readonly crc32c: CrcFunction;
}

/** The shortest input whose CRC-32 is worth a native call. A member with only smaller values never loads the native package. */
const nativeCrcBytesMin = 512;

let loaded: { readonly native: NativeCrc | undefined } | undefined;

/** Loads the native CRC functions on first use. Returns undefined if their optional package is not installed. */
export function nativeCrc(): NativeCrc | undefined {
  loaded ??= { native: load() };
  return loaded.native;
}

/** Returns the running CRC-32, unsigned, after `bytes`. For long inputs it is twice as fast as CRC-32C. */
export function updateCrc32(crc: number, bytes: Uint8Array): number {
  const native = bytes.length < nativeCrcBytesMin ? undefined : nativeCrc();
  return native === undefined ? crc32(bytes, crc) : native.crc32(bytes, crc);
}

function load(): NativeCrc | undefined {
  try {
    return createRequire(import.meta.url)(`@node-rs/crc32-linux-${process.arch}-gnu`);
  } catch {
    return undefined;
  }
}
