// HTTP/2 frames for the benchmarks' low-overhead client and server.

export const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
export const frameType = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goaway: 7, windowUpdate: 8 };
export const flags = { ack: 1, endStream: 1, endHeaders: 4 };
export const headBytes = 9;
export const noBytes = Buffer.alloc(0);

export function frame(type: number, flag: number, id: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(headBytes + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes[3] = type;
  bytes[4] = flag;
  bytes.writeUInt32BE(id, 5);
  bytes.set(payload, headBytes);
  return bytes;
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Encodes an HPACK string of fewer than 127 bytes, without Huffman coding. */
export function text(value: string): Buffer {
  return Buffer.concat([Buffer.from([value.length]), Buffer.from(value, "latin1")]);
}
