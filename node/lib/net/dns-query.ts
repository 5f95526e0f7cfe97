// Sends one DNS query by the rules of Go's resolver (`tryOneName` in net/dnsclient_unix.go). Node's own queries cannot
// follow them, because they expose neither a response's flags nor EDNS. A query needs a socket, but no thread.

import { randomInt } from "node:crypto";
import { on } from "node:events";
import { connect, isIPv4 } from "node:net";
import { decodeResponse, encodeQuery, isResponseTo, isTruncated, type Question } from "./dns-message.ts";
import type { ResolvConf } from "./name-files.ts";

/** The records, of which there are none if the name does not exist. Undefined if no server could tell. */
export type Answer<T> = readonly T[] | undefined;

interface Exchange {
  readonly host: string;
  readonly port: number;
  readonly signal: AbortSignal;
}

/** Asks the servers in order, `attempts` times, until one of them has an answer. */
export async function query<T>(
  question: Question<T>,
  { servers, port, attempts, timeoutMs, usesTcp }: ResolvConf & { readonly port: number },
  stop: AbortSignal = new AbortController().signal,
): Promise<Answer<T>> {
  for (const host of Array.from({ length: attempts }, () => servers).flat()) {
    const request = encodeQuery(randomInt(0x1_0000), question);
    if (request === undefined) return [];
    if (stop.aborted) break;
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), timeoutMs);
    const exchange = { host, port, signal: AbortSignal.any([stop, timeout.signal]) };
    try {
      let response = usesTcp ? undefined : await overUdp(request, exchange);
      if (response === undefined || isTruncated(response)) response = await overTcp(request, exchange);
      return decodeResponse(response, question.kind);
    } catch {
      // The server is unreachable or silent, or its response is unusable. The next one may do better.
    } finally {
      clearTimeout(timer);
    }
  }
  return undefined;
}

async function overUdp(request: Buffer, { host, port, signal }: Exchange): Promise<Buffer> {
  const socket = process.getBuiltinModule("node:dgram").createSocket(isIPv4(host) ? "udp4" : "udp6");
  try {
    // A connected socket receives only from the server, and reports a closed port at once.
    socket.once("connect", () => socket.send(request)).connect(port, host);
    for await (const [response] of on(socket, "message", { signal }))
      if (isResponseTo(request, response)) return response;
    throw new Error("the socket was closed");
  } finally {
    socket.close();
  }
}

/** Over TCP, each message is preceded by its length. */
async function overTcp(request: Buffer, exchange: Exchange): Promise<Buffer> {
  const socket = connect(exchange);
  socket.write(Buffer.concat([Buffer.of(request.length >> 8, request.length), request]));
  let received = Buffer.alloc(0);
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk]);
    if (received.length >= 2 && received.length >= 2 + received.readUInt16BE()) break;
  }
  const response = received.subarray(2);
  if (!isResponseTo(request, response)) throw new Error("the server did not respond to the query");
  return response;
}
