// Distinguishes a slow connection from a stalled one. Node sees write progress only when the kernel asks for more data,
// which happens when a third of the send buffer is free. That buffer may hold megabytes, so on a slow link this takes
// longer than any timeout. This module therefore asks the kernel how many bytes the remote host has acknowledged.

import type { ClientRequest, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { readFile } from "../../lib/thread-pool.ts";

/**
 * Returns the interval between checks. A connection is checked when Node has seen no activity for half the timeout, and
 * again at the end of the timeout.
 */
function checkIntervalOf(timeoutMs: number): number {
  // Add 1 ms, because timers may fire slightly early.
  return Math.ceil(timeoutMs / 2) + 1;
}

export interface StallOptions {
  /** Returns the current timeout. It is called at every check. */
  readonly timeoutMs: () => number;
  /** Returns true while the caller is waiting for I/O on this connection. Only then can the connection be stalled. */
  readonly isAwaited?: () => boolean;
  /** Called when no byte was sent or received for the whole timeout. */
  readonly onStalled: () => void;
}

interface IdlePeriod {
  readonly sinceMs: number;
  readonly unacknowledged: number | undefined;
}

/** Monitors the connection of a request or a response until it stalls or the message is closed. */
export function watchForStall(message: ClientRequest | ServerResponse, options: StallOptions): void {
  // Node's server closes a connection on timeout unless there is a listener for the event.
  message.on("timeout", () => {});
  if (message.socket === null) message.once("socket", (socket) => watch(socket, message, options));
  else watch(message.socket, message, options);
}

function watch(socket: Socket, message: ClientRequest | ServerResponse, options: StallOptions): void {
  const { timeoutMs, isAwaited = () => true, onStalled } = options;
  let checkMs = checkIntervalOf(timeoutMs());
  let idle: IdlePeriod | undefined;
  let lastCheckMs = 0;
  let isClosed = false;
  const check = async (): Promise<void> => {
    // Node fires the next timeout after `checkMs`, so a late check means that Node saw activity. Reading the kernel's
    // TCP table also takes time on a host with many connections, and that time must not count as activity.
    const isLate = performance.now() - lastCheckMs > 1.5 * checkMs;
    const unacknowledged = isAwaited() ? await unacknowledgedBytes(socket) : undefined;
    if (isClosed) return;
    const nowMs = performance.now();
    const hasProgress = isLate || unacknowledged !== idle?.unacknowledged;
    lastCheckMs = nowMs;
    if (!isAwaited()) idle = undefined;
    else if (idle === undefined || hasProgress) idle = { sinceMs: nowMs - checkMs, unacknowledged };
    else if (nowMs - idle.sinceMs >= timeoutMs()) onStalled();
    checkMs = checkIntervalOf(timeoutMs());
    if (!isClosed) socket.setTimeout(checkMs);
  };
  const onTimeout = (): void => void check();
  socket.on("timeout", onTimeout);
  socket.setTimeout(checkMs);
  message.once("close", () => {
    isClosed = true;
    socket.off("timeout", onTimeout);
  });
}

/**
 * Returns how many bytes in the kernel's send queue are unacknowledged, or undefined if the OS does not report it.
 * Connections with the same port pair but different addresses are summed. That is rare, and then a stalled connection
 * goes unnoticed while the other one makes progress.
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
