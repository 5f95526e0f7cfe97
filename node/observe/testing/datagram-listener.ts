// Receives datagrams at a unix socket in tests, as systemd does.

import assert from "node:assert/strict";
import { createRequire } from "node:module";

export interface DatagramListener {
  /** Returns the next datagram, or an empty buffer if none has arrived. */
  received(): Buffer;
  close(): void;
}

/** `address` is a path, or a zero byte and an abstract name. */
export function listenForDatagrams(address: string): DatagramListener {
  const koffi = createRequire(import.meta.url)(`@koromix/koffi-linux-${process.arch}`);
  const library = koffi.load(null);
  const descriptor = library.func("int socket(int, int, int)")(1, 2, 0);
  const place = Buffer.concat([Buffer.from([1, 0]), Buffer.from(address)]);
  assert.equal(library.func("int bind(int, const void *, uint32_t)")(descriptor, place, place.length), 0);
  const receive = library.func("int64_t recv(int, _Out_ uint8_t *, size_t, int)");
  return {
    received() {
      const buffer = Buffer.alloc(1 << 20);
      const dontWait = 0x40;
      const length = Number(receive(descriptor, buffer, buffer.length, dontWait));
      return buffer.subarray(0, Math.max(0, length));
    },
    close: () => library.func("int close(int)")(descriptor),
  };
}
