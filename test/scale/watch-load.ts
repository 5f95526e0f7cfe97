// Watches on one connection. Events are counted but not kept, and reading can be paused.
import {
  type Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  makeGenericClientConstructor,
} from "@grpc/grpc-js";
import { encode, type InputMessage } from "../conformance/messages.ts";

const path = "/etcdserverpb.Watch/Watch";
const receivedBytesMax = 512 * 1024 * 1024;
/** Protobuf tags of WatchResponse, which combine the field number and the wire type. */
const tags = { created: 0x18, canceled: 0x20, event: 0x5a } as const;

export class WatchLoad {
  created = 0;
  events = 0;
  readonly #client: Client;
  readonly #call: ClientDuplexStream<Buffer, Buffer>;
  #failure: Error | undefined;
  #wake: () => void = () => {};

  constructor(endpoint: string, watches: readonly InputMessage[]) {
    const Generic = makeGenericClientConstructor({}, "generic");
    this.#client = new Generic(endpoint, credentials.createInsecure(), {
      "grpc.max_receive_message_length": receivedBytesMax,
      "grpc.use_local_subchannel_pool": 1,
    }) as unknown as Client;
    const pass = (bytes: Buffer) => bytes;
    this.#call = this.#client.makeBidiStreamRequest(path, pass, pass, new Metadata());
    this.#call.on("data", (bytes: Buffer) => this.#count(bytes));
    this.#call.on("error", (error) => this.#fail(error));
    for (const create_request of watches) this.#call.write(encode("WatchRequest", { create_request }));
  }

  /** Stops reading. New events fill the flow control windows, and then queue in the member. */
  pause(): void {
    this.#call.pause();
  }

  resume(): void {
    this.#call.resume();
  }

  /** Resolves when this many events have arrived. */
  async received(events: number): Promise<void> {
    await this.#until(() => this.events >= events);
  }

  async allCreated(watches: number): Promise<void> {
    await this.#until(() => this.created >= watches);
  }

  close(): void {
    this.#call.cancel();
    this.#client.close();
  }

  async #until(isEnough: () => boolean): Promise<void> {
    while (!isEnough()) {
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#wake();
  }

  /** Reads only the tags of a response, because a full decode would cost more than the work being measured. */
  #count(bytes: Buffer): void {
    let at = 0;
    const varint = () => {
      let [value, scale] = [0, 1];
      for (;;) {
        const byte = bytes[at++] ?? 0;
        value += (byte & 127) * scale;
        if (byte < 128) return value;
        scale *= 128;
      }
    };
    while (at < bytes.length) {
      const tag = varint();
      const value = varint();
      if (tag === tags.created) this.created++;
      if (tag === tags.canceled) this.#fail(new Error("the member cancelled a watch"));
      if (tag === tags.event) this.events++;
      if ((tag & 7) === 2) at += value;
    }
    this.#wake();
  }
}
