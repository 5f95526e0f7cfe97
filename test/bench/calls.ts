// A low-overhead gRPC client: one connection, one method, and a bounded number of requests in flight. It writes frames
// as grpc-go does: after the first request, all headers are references into the HPACK table. It only checks that a
// response has a message, which a failed request lacks.
import { connect, type Socket } from "node:net";
import { must } from "../../node/lib/assert.ts";
import { flags, frame, frameType, headBytes, noBytes, preface, text, uint32 } from "./frames.ts";

const noError = 0;
const frameBytesMax = 16_384;
const windowBytes = 2 ** 31 - 1;
const firstWindowBytes = 65_535;
/** The connection's receive window is replenished after this many bytes. */
const refillBytes = 64 * 1024 * 1024;

interface Call {
  readonly startedMs: number;
  responseBytes: number;
}

export class CallClient {
  readonly #socket: Socket;
  readonly #path: string;
  readonly #authority: string;
  readonly #calls = new Map<number, Call>();
  #isFirst = true;
  #nextStream = 1;
  /** The connection's send window. */
  #window = firstWindowBytes;
  #waiting: { readonly bytes: Buffer; readonly dataBytes: number }[] = [];
  #received = Buffer.alloc(0);
  #unacknowledged = 0;
  #onEnd: (tookMs: number) => void = () => {};
  #onError: (error: Error) => void = () => {};

  private constructor(socket: Socket, path: string, ca: string) {
    this.#socket = socket;
    this.#path = path;
    this.#authority = ca;
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    socket.on("error", (error) => this.#onError(error));
    socket.on("close", () => this.#onError(new Error("the member closed the connection")));
    const settings = Buffer.alloc(6);
    settings.writeUInt16BE(4);
    settings.writeUInt32BE(windowBytes, 2);
    socket.write(Buffer.from(preface, "latin1"));
    socket.write(frame(frameType.settings, 0, 0, settings));
    socket.write(frame(frameType.windowUpdate, 0, 0, uint32(windowBytes - firstWindowBytes)));
  }

  static open(endpoint: string, path: string): Promise<CallClient> {
    const [host, port] = endpoint.split(":");
    return new Promise((resolve, reject) => {
      const socket = connect(Number(port), must(host, "an endpoint has a host"));
      socket.once("error", reject);
      socket.once("connect", () => {
        socket.off("error", reject);
        resolve(new CallClient(socket, path, endpoint));
      });
    });
  }

  /** Sends `count` requests, `inFlight` at a time, and returns their latencies. `request` creates each message. */
  run(count: number, inFlight: number, request: (i: number) => Uint8Array): Promise<readonly number[]> {
    return new Promise((resolve, reject) => {
      const durationsMs: number[] = [];
      let next = 0;
      this.#onError = reject;
      this.#onEnd = (tookMs) => {
        durationsMs.push(tookMs);
        if (durationsMs.length === count) resolve(durationsMs);
        else if (next < count) this.#send(request(next++));
      };
      while (next < Math.min(inFlight, count)) this.#send(request(next++));
    });
  }

  close(): void {
    this.#onError = () => {};
    this.#socket.destroy();
  }

  #send(message: Uint8Array): void {
    const id = this.#nextStream;
    this.#nextStream += 2;
    const body = Buffer.allocUnsafe(5 + message.length);
    body[0] = 0;
    body.writeUInt32BE(message.length, 1);
    body.set(message, 5);
    const frames = [frame(frameType.headers, flags.endHeaders, id, this.#fields())];
    for (let at = 0; at < body.length; at += frameBytesMax) {
      const piece = body.subarray(at, at + frameBytesMax);
      const isLast = at + frameBytesMax >= body.length;
      frames.push(frame(frameType.data, isLast ? flags.endStream : 0, id, piece));
    }
    this.#calls.set(id, { startedMs: performance.now(), responseBytes: 0 });
    this.#waiting.push({ bytes: Buffer.concat(frames), dataBytes: body.length });
    this.#flush();
  }

  #flush(): void {
    while (true) {
      const first = this.#waiting[0];
      if (first === undefined || first.dataBytes > this.#window) return;
      this.#window -= first.dataBytes;
      this.#socket.write(first.bytes);
      this.#waiting.shift();
    }
  }

  /** The first header block adds five fields to the HPACK table, the newest at index 62. Later blocks refer to them. */
  #fields(): Buffer {
    if (!this.#isFirst) return Buffer.from([0x83, 0x86, 0xc2, 0xc1, 0xc0, 0xbf, 0xbe]);
    this.#isFirst = false;
    return Buffer.concat([
      Buffer.from([0x83, 0x86, 0x44]),
      text(this.#path),
      Buffer.from([0x41]),
      text(this.#authority),
      Buffer.from([0x5f]),
      text("application/grpc"),
      Buffer.from([0x7a]),
      text("bench/1"),
      Buffer.from([0x40]),
      text("te"),
      text("trailers"),
    ]);
  }

  #read(chunk: Buffer): void {
    const bytes = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    let at = 0;
    while (at + headBytes <= bytes.length) {
      const length = bytes.readUIntBE(at, 3);
      const end = at + headBytes + length;
      if (end > bytes.length) break;
      const id = bytes.readUInt32BE(at + 5) & 0x7fff_ffff;
      this.#onFrame(bytes[at + 3] ?? 0, bytes[at + 4] ?? 0, id, bytes.subarray(at + headBytes, end));
      at = end;
    }
    this.#received = Buffer.from(bytes.subarray(at));
  }

  #onFrame(type: number, flag: number, id: number, payload: Buffer): void {
    switch (type) {
      case frameType.data:
        this.#acknowledge(payload.length);
        must(this.#calls.get(id), "a response belongs to a request").responseBytes += payload.length;
        break;
      case frameType.settings:
        if ((flag & flags.ack) === 0) this.#socket.write(frame(frameType.settings, flags.ack, 0, noBytes));
        return;
      case frameType.ping:
        if ((flag & flags.ack) === 0) this.#socket.write(frame(frameType.ping, flags.ack, 0, payload));
        return;
      case frameType.windowUpdate:
        if (id !== 0) return;
        this.#window += payload.readUInt32BE();
        this.#flush();
        return;
      case frameType.reset:
        // A busy grpc-go server resets a finished stream if it responds before it has seen the end of the request.
        if (!this.#calls.has(id) && payload.readUInt32BE() === noError) return;
        this.#onError(new Error(`the member reset a call with code ${payload.readUInt32BE()}`));
        return;
      case frameType.goaway:
        this.#onError(new Error(`the member ended the connection: ${payload.toString("latin1")}`));
        return;
      case frameType.headers:
        break;
      default:
        return;
    }
    if ((flag & flags.endStream) === 0) return;
    const call = must(this.#calls.get(id), "a response belongs to a request");
    this.#calls.delete(id);
    if (call.responseBytes === 0) this.#onError(new Error(`a call of ${this.#path} failed`));
    else this.#onEnd(performance.now() - call.startedMs);
  }

  #acknowledge(bytes: number): void {
    this.#unacknowledged += bytes;
    if (this.#unacknowledged < refillBytes) return;
    this.#socket.write(frame(frameType.windowUpdate, 0, 0, uint32(this.#unacknowledged)));
    this.#unacknowledged = 0;
  }
}
