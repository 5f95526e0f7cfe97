// The minimum that a Node server must do for a write: one socket read, one write and fdatasync of a preallocated file,
// and one socket write. Requests that arrive in one event loop iteration share the sync. It parses only frame headers,
// stores no keys, and responds to every request with an empty message. It takes a member's flags.
import { fdatasyncSync, openSync, writeSync, writevSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { parseArgs } from "node:util";
import { respond, serve } from "./floor-grpc.ts";

const { values: args } = parseArgs({
  strict: false,
  options: { "data-dir": { type: "string" }, "listen-client-urls": { type: "string" } },
});

const fileBytes = 64 * 1024 * 1024;
const zeros = Buffer.alloc(64 * 1024);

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
  for (const { socket, streamIds } of waiting) respond(socket, streamIds);
  waiting = [];
}

function accept(socket: Socket): void {
  serve(socket, (bytes, streamIds) => {
    if (waiting.push({ socket, bytes, streamIds }) === 1) setImmediate(commit);
  });
}

const { hostname, port } = new URL(String(args["listen-client-urls"]));
createServer({ noDelay: true }, accept).listen({ host: hostname, port: Number(port), backlog: 4096 }, () =>
  console.log("ready to serve client requests"),
);
