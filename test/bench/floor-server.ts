// The minimum that a Node server must do for a write: one socket read, one write and fdatasync of a preallocated file,
// and one socket write. Requests that arrive in one event loop iteration share the sync. It parses only frame headers,
// stores no keys, and responds to every request with an empty message. It takes a member's flags.
import { fdatasyncSync, openSync, writeSync, writevSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { parseArgs } from "node:util";
import { flags, frame, frameType, headBytes, noBytes, preface, text, uint32 } from "./frames.ts";

const { values: args } = parseArgs({
  strict: false,
  options: { "data-dir": { type: "string" }, "listen-client-urls": { type: "string" } },
});

const fileBytes = 64 * 1024 * 1024;
const zeros = Buffer.alloc(64 * 1024);
/** No load sends more than this on one connection. */
const windowBytes = 2 ** 31 - 2 ** 16;
const head = Buffer.concat([Buffer.from([0x88, 0x0f, 0x10]), text("application/grpc")]);
const trailers = Buffer.concat([Buffer.from([0]), text("grpc-status"), text("0")]);
const responseFrames = [
  frame(frameType.headers, flags.endHeaders, 0, head),
  frame(frameType.data, 0, 0, Buffer.alloc(5)),
  frame(frameType.headers, flags.endHeaders | flags.endStream, 0, trailers),
];
const response = Buffer.concat(responseFrames);

const file = openSync(`${args["data-dir"]}/log`, "w");
for (let at = 0; at < fileBytes; at += zeros.length) writeSync(file, zeros);
fdatasyncSync(file);

let offset = 0;
let waiting: { readonly socket: Socket; readonly bytes: Buffer; readonly streamIds: readonly number[] }[] =
  [];

function commit(): void {
  const chunks = waiting.map(({ bytes }) => bytes);
  offset = (offset + writevSync(file, chunks, offset)) % fileBytes;
  fdatasyncSync(file);
  for (const { socket, streamIds } of waiting) {
    const responses = Buffer.allocUnsafe(response.length * streamIds.length).fill(response);
    let at = 0;
    for (const id of streamIds)
      for (const { length } of responseFrames) {
        responses.writeUInt32BE(id, at + 5);
        at += length;
      }
    socket.write(responses);
  }
  waiting = [];
}

function serve(socket: Socket): void {
  socket.write(frame(frameType.settings, 0, 0, noBytes));
  socket.write(frame(frameType.windowUpdate, 0, 0, uint32(windowBytes)));
  let rest: Buffer = noBytes;
  let at = preface.length;
  socket.on("error", () => socket.destroy());
  socket.on("data", (chunk: Buffer) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    const streamIds: number[] = [];
    while (at + headBytes <= bytes.length) {
      const end = at + headBytes + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      const [type, flag] = [bytes[at + 3], bytes[at + 4]];
      if (type === frameType.data && flag === flags.endStream) streamIds.push(bytes.readUInt32BE(at + 5));
      else if (type === frameType.settings && flag === 0) socket.write(frame(type, flags.ack, 0, noBytes));
      else if (type === frameType.ping)
        socket.write(frame(type, flags.ack, 0, bytes.subarray(at + headBytes, end)));
      at = end;
    }
    rest = bytes.subarray(at);
    at = 0;
    if (streamIds.length > 0 && waiting.push({ socket, bytes, streamIds }) === 1) setImmediate(commit);
  });
}

const { hostname, port } = new URL(String(args["listen-client-urls"]));
createServer({ noDelay: true }, serve).listen({ host: hostname, port: Number(port), backlog: 4096 }, () =>
  console.log("ready to serve client requests"),
);
