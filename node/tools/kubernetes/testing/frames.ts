// Builds kube-apiserver's compression frames. test/e2e/console/compressed.test.ts reads those of a real one.

import { deflateRawSync } from "node:zlib";
import { updateCrc32c } from "../../../lib/crc32c.ts";

/** Returns a frame with a correct checksum around any body. */
export function frameOf(algorithm: number, body: Uint8Array): Buffer {
  const head = Buffer.from([...Buffer.from("\0k8s"), algorithm]);
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(updateCrc32c(0, Buffer.concat([head, body])));
  return Buffer.concat([head, checksum, body]);
}

/** Returns the frame of a compressed value. `declaredBytes` is the length that it claims to have. */
export function compressed(value: string | Uint8Array, declaredBytes = Buffer.byteLength(value)): Buffer {
  const varint: number[] = [];
  let rest = declaredBytes;
  for (; rest >= 128; rest >>= 7) varint.push(128 | (rest & 127));
  return frameOf(1, Buffer.concat([Buffer.from([...varint, rest]), deflateRawSync(value)]));
}
