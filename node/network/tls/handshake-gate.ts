// Limits the unverified connections of a TLS server. While there are too many, new connections are closed before their
// handshake starts. Verified connections do not count.

import type { Socket } from "node:net";
import type { Logger } from "../../lib/log.ts";

export class HandshakeGate {
  readonly #max: number;
  readonly #log: Logger;
  #pendingCount = 0;
  #isRejecting = false;

  constructor(max: number, log: Logger) {
    this.#max = max;
    this.#log = log;
  }

  /** Admits a connection and returns a function to call once it is verified. At the limit, closes it instead. */
  enter(socket: Socket): (() => void) | undefined {
    if (this.#pendingCount >= this.#max) {
      // This is logged once each time the limit is reached, not for each connection.
      if (!this.#isRejecting)
        this.#log.warn("rejecting connections: too many handshakes under way", { max: this.#max });
      this.#isRejecting = true;
      socket.destroy();
      return undefined;
    }
    this.#isRejecting = false;
    this.#pendingCount++;
    let isPending = true;
    const leave = (): void => {
      if (isPending) this.#pendingCount--;
      isPending = false;
    };
    socket.once("close", leave);
    return leave;
  }
}
