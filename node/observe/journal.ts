// Sends log lines to the systemd journal with its native protocol: one datagram of named fields per line.

import { dirname } from "node:path";
import { DatagramSocket } from "./datagram-socket.ts";
import type { LineInfo, LogOutput } from "./log-output.ts";

const journalSocket = "/run/systemd/journal/socket";
/** The syslog priorities. */
const priorities = { trace: 7, debug: 7, info: 6, warn: 4, error: 3, fatal: 2 } as const;

export class JournalOutput implements LogOutput {
  readonly #socket: DatagramSocket;
  readonly #fallback: LogOutput;

  /**
   * Lines that the journal does not accept immediately, or that are too long for a datagram, go to `fallback`. Throws
   * an Error when there is no journal.
   */
  constructor(fallback: LogOutput, socketName = journalSocket) {
    this.#fallback = fallback;
    this.#socket = new DatagramSocket(socketName);
    // Probes the socket: the journal accepts a datagram without fields, and creates no entry for it.
    this.#socket.send(Buffer.from("\n"));
  }

  write(line: string, info: LineInfo): void {
    const fields = {
      PRIORITY: String(priorities[info.level]),
      PACKAGE: dirname(info.caller),
      SYSLOG_IDENTIFIER: "etcdlike",
      MESSAGE: line.trimEnd(),
    };
    try {
      this.#socket.send(Buffer.concat(Object.entries(fields).map(([name, value]) => field(name, value))));
    } catch {
      this.#fallback.write(line, info);
    }
  }
}

/** Encodes one journal field. The protocol requires a length prefix for a value that contains line feeds. */
function field(name: string, value: string): Uint8Array {
  if (!value.includes("\n")) return Buffer.from(`${name}=${value}\n`);
  const bytes = Buffer.from(value);
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(bytes.length));
  return Buffer.concat([Buffer.from(`${name}\n`), length, bytes, Buffer.from("\n")]);
}
