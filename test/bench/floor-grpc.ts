// The least of gRPC that the control servers need. It parses only frame headers, and responds with empty messages.
import type { Socket } from "node:net";
import { flags, frame, frameType, headBytes, noBytes, preface, text, uint32 } from "./frames.ts";

/** No load sends more than this on one connection. */
const windowBytes = 2 ** 31 - 2 ** 16;
const initialWindowSetting = 4;
const head = Buffer.concat([Buffer.from([0x88, 0x0f, 0x10]), text("application/grpc")]);
const trailers = Buffer.concat([Buffer.from([0]), text("grpc-status"), text("0")]);
const responseFrames = [
  frame(frameType.headers, flags.endHeaders, 0, head),
  frame(frameType.data, 0, 0, Buffer.alloc(5)),
  frame(frameType.headers, flags.endHeaders | flags.endStream, 0, trailers),
];
const response = Buffer.concat(responseFrames);

/** Responds to unary requests with one write. */
export function respond(socket: Socket, streamIds: readonly number[]): void {
  const responses = Buffer.allocUnsafe(response.length * streamIds.length).fill(response);
  let at = 0;
  for (const id of streamIds)
    for (const { length } of responseFrames) {
      responses.writeUInt32BE(id, at + 5);
      at += length;
    }
  socket.write(responses);
}

/** Sends a message on a stream, and says whether the client's window had space for it. */
export type SendMessage = (message: Buffer) => boolean;

/**
 * Serves a connection. `onRequests` gets the bytes of each read that completes unary requests, and their stream IDs.
 * `onStream` is called for a request of less than 100 bytes that leaves its stream open, which is taken for a watch.
 */
export function serve(
  socket: Socket,
  onRequests: (bytes: Buffer, streamIds: readonly number[]) => void,
  onStream?: (send: SendMessage) => void,
): void {
  socket.write(frame(frameType.settings, 0, 0, noBytes));
  socket.write(frame(frameType.windowUpdate, 0, 0, uint32(windowBytes)));
  let rest: Buffer = noBytes;
  let at = preface.length;
  let [initialWindow, unacknowledgedBytes] = [65_535, 0];
  const openStream = (id: number): SendMessage => {
    socket.write(frame(frameType.headers, flags.endHeaders, id, head));
    return (message) => {
      if (unacknowledgedBytes + message.length > initialWindow) return false;
      unacknowledgedBytes += message.length;
      socket.write(frame(frameType.data, 0, id, message));
      return true;
    };
  };
  const acceptSettings = (payload: Buffer): void => {
    if (payload.length > 0 && payload.readUInt16BE(0) === initialWindowSetting)
      initialWindow = payload.readUInt32BE(2);
    socket.write(frame(frameType.settings, flags.ack, 0, noBytes));
  };
  socket.on("error", () => socket.destroy());
  socket.on("data", (chunk: Buffer) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    const streamIds: number[] = [];
    while (at + headBytes <= bytes.length) {
      const start = at + headBytes;
      const end = start + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      const [type, flag, id] = [bytes[at + 3], bytes[at + 4], bytes.readUInt32BE(at + 5)];
      if (type === frameType.data && flag === flags.endStream) streamIds.push(id);
      else if (type === frameType.data && end - start < 100) onStream?.(openStream(id));
      else if (type === frameType.windowUpdate && id > 0) unacknowledgedBytes -= bytes.readUInt32BE(start);
      else if (type === frameType.ping) socket.write(frame(type, flags.ack, 0, bytes.subarray(start, end)));
      else if (type === frameType.settings && flag === 0) acceptSettings(bytes.subarray(start, end));
      at = end;
    }
    rest = bytes.subarray(at);
    at = 0;
    if (streamIds.length > 0) onRequests(bytes, streamIds);
  });
}
