// Sends datagrams to unix sockets. Node does not support these, so the C library is called through koffi (FFI).

import { loadKoffi } from "../lib/system-library.ts";

/** The Linux values of AF_UNIX, SOCK_DGRAM, SOCK_CLOEXEC, MSG_NOSIGNAL and MSG_DONTWAIT. */
const unixFamily = 1;
const datagram = 2;
const closeOnExec = 0o2_000_000;
const noSignal = 0x4000;
const dontWait = 0x40;

export class DatagramSocket {
  readonly #koffi = loadKoffi();
  readonly #address: Uint8Array;
  readonly #descriptor: number;
  readonly #sendTo: (...values: unknown[]) => number;
  readonly #close: (...values: unknown[]) => number;

  /** `name` is a path, or an abstract name that begins with @. Throws an Error if the socket cannot be created. */
  constructor(name: string) {
    this.#address = addressOf(name);
    const library = this.#koffi.load(null);
    const socket = library.func("int socket(int, int, int)");
    this.#sendTo = library.func("int64_t sendto(int, const void *, size_t, int, const void *, uint32_t)");
    this.#close = library.func("int close(int)");
    this.#descriptor = socket(unixFamily, datagram | closeOnExec, 0);
    if (this.#descriptor < 0) throw new Error(`no socket of datagrams: errno ${this.#koffi.errno()}`);
  }

  /** Sends a datagram without blocking. Throws if the receiver cannot accept it, or if it is too long. */
  send(message: Uint8Array): void {
    const { length } = this.#address;
    const flags = noSignal | dontWait;
    const sent = this.#sendTo(this.#descriptor, message, message.length, flags, this.#address, length);
    if (sent < 0) throw new Error(`sending fails: errno ${this.#koffi.errno()}`);
  }

  close(): void {
    this.#close(this.#descriptor);
  }
}

/** Returns the `sockaddr_un` for a socket name. A leading @ marks an abstract socket, and becomes a zero byte. */
function addressOf(socketName: string): Uint8Array {
  if (!/^[/@]./.test(socketName)) throw new Error("the socket's name begins with neither / nor @");
  const name = Buffer.from(socketName);
  if (name[0] === 0x40) name[0] = 0;
  const family = Buffer.from(new Uint16Array([unixFamily]).buffer);
  return Buffer.concat([family, name]);
}
