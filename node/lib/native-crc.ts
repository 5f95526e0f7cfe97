// CRC-32 and CRC-32C with the CPU's instructions, from an optional package. Node's zlib does not use them. A call has an
// overhead of about 0.3 us, so it is no faster than zlib for 300 bytes, and takes 0.6 of its time for 1 kB.

import { createRequire } from "node:module";
import { crc32 } from "node:zlib";

/** Continues the running checksum `crc`, and returns it unsigned. */
type Update = (bytes: Uint8Array, crc: number) => number;

interface NativeCrc {
  readonly crc32: Update;
  readonly crc32c: Update;
}

/** Shorter inputs are not worth a call, so a member with small values never loads the package. */
export const nativeBytesMin = 512;

let loaded: { readonly native: NativeCrc | undefined } | undefined;

/** Returns undefined where the package is not installed. */
export function nativeCrc(): NativeCrc | undefined {
  loaded ??= { native: load() };
  return loaded.native;
}

/** Returns the running CRC-32, unsigned, after `bytes`. For long inputs it is twice as fast as CRC-32C. */
export function updateCrc32(crc: number, bytes: Uint8Array): number {
  const native = bytes.length < nativeBytesMin ? undefined : nativeCrc();
  return native === undefined ? crc32(bytes, crc) : native.crc32(bytes, crc);
}

function load(): NativeCrc | undefined {
  try {
    return createRequire(import.meta.url)(`@node-rs/crc32-linux-${process.arch}-gnu`);
  } catch {
    return undefined;
  }
}
