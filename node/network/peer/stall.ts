// Tells a connection that moves slowly from one that stands still. Node sees bytes leave only when the kernel asks for
// more. The kernel does that when a third of its buffer is free again, which may hold megabytes, and over a narrow link
// this takes longer than any timeout. So the kernel is asked how much the other machine has acknowledged.

import { readFile } from "node:fs/promises";
import type { ClientRequest, ServerResponse } from "node:http";
import type { Socket } from "node:net";

/**
 * Returns the time between checks. A connection is checked when Node saw nothing move for half the timeout, and again
 * at the end of the timeout.
 */
function lookMsOf(timeoutMs: number): number {
  // Timers may run a little early.
  return Math.ceil(timeoutMs / 2) + 1;
}

export interface StallOptions {
  /** Called at every check. */
  readonly timeoutMs: () => number;
  /** Tells whether somebody waits for this connection. While nobody does, it cannot stall. */
  readonly isAwaited?: () => boolean;
  /** Called when no byte has moved in either direction for the whole timeout. */
  readonly onStalled: () => void;
}

interface Silence {
  readonly sinceMs: number;
  readonly unacknowledged: number | undefined;
}

/** Watches the connection of a request or a response until it stalls or the message is over. */
export function watchForStall(message: ClientRequest | ServerResponse, options: StallOptions): void {
  // Node's server closes a connection when nobody listens for its timeout.
  message.on("timeout", () => {});
  if (message.socket === null) message.once("socket", (socket) => watch(socket, message, options));
  else watch(message.socket, message, options);
}

function watch(socket: Socket, message: ClientRequest | ServerResponse, options: StallOptions): void {
  const { timeoutMs, isAwaited = () => true, onStalled } = options;
  let lookMs = lookMsOf(timeoutMs());
  let silence: Silence | undefined;
  let lastLookMs = 0;
  let isOver = false;
  const look = async (): Promise<void> => {
    // Node calls again after `lookMs`. If it calls later, it has seen something move. Reading the kernel's table takes
    // time too, on a host with many connections, and that is not movement.
    const isLate = performance.now() - lastLookMs > 1.5 * lookMs;
    const unacknowledged = isAwaited() ? await unacknowledgedBytes(socket) : undefined;
    if (isOver) return;
    const nowMs = performance.now();
    const hasMoved = isLate || unacknowledged !== silence?.unacknowledged;
    lastLookMs = nowMs;
    if (!isAwaited()) silence = undefined;
    else if (silence === undefined || hasMoved) silence = { sinceMs: nowMs - lookMs, unacknowledged };
    else if (nowMs - silence.sinceMs >= timeoutMs()) onStalled();
    lookMs = lookMsOf(timeoutMs());
    if (!isOver) socket.setTimeout(lookMs);
  };
  const onTimeout = (): void => void look();
  socket.on("timeout", onTimeout);
  socket.setTimeout(lookMs);
  message.once("close", () => {
    isOver = true;
    socket.off("timeout", onTimeout);
  });
}

/**
 * Returns how many bytes the kernel has that the other machine has not acknowledged, or undefined where the system does
 * not tell. Connections between the same two ports of different addresses are counted as one. That is rare, and then a
 * stalled connection is not noticed while the other one moves.
 */
async function unacknowledgedBytes(socket: Socket): Promise<number | undefined> {
  const { localPort, remotePort, remoteFamily } = socket;
  if (localPort === undefined || remotePort === undefined) return undefined;
  const table = remoteFamily === "IPv6" ? "/proc/self/net/tcp6" : "/proc/self/net/tcp";
  let text: string;
  try {
    text = await readFile(table, "latin1");
  } catch {
    // This system is not Linux, or does not have the table.
    return undefined;
  }
  // The columns are: local address, remote address, state, bytes to send.
  const row = new RegExp(`:${hexPort(localPort)} [0-9A-F]+:${hexPort(remotePort)} .. ([0-9A-F]+):`, "g");
  let bytes: number | undefined;
  for (const [, queued] of text.matchAll(row)) bytes = (bytes ?? 0) + Number.parseInt(queued as string, 16);
  return bytes;
}

function hexPort(port: number): string {
  return port.toString(16).toUpperCase().padStart(4, "0");
}
