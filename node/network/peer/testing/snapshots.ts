// Two members that exchange a snapshot, with a recorder in place of their stores.

import { createHash } from "node:crypto";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { concatBytes, utf8 } from "../../../lib/bytes.ts";
import type { Clock } from "../../../lib/clock.ts";
import { nodeId } from "../../../lib/ids.ts";
import type { Message } from "../../../wire/raft.ts";
import type { IncomingSnapshot, OutgoingSnapshot, SnapshotFormat, SnapshotPort } from "../port.ts";
import type { PeerLimits } from "../settings.ts";
import { startMember, type TestMember } from "./members.ts";
import { message } from "./messages.ts";

export const one = nodeId(1);
export const two = nodeId(2);

export const snapshotMessage: Message = message("MsgSnap", {
  from: one,
  to: two,
  term: 3,
  snapshot: {
    data: utf8("{}"),
    metadata: {
      confState: { voters: [one, two], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
      index: 70,
      term: 3,
    },
  },
});

/** The message that follows the pages, by which time ten more entries were applied. */
export const lastMessage: Message = structuredClone(snapshotMessage);
Object.assign(lastMessage.snapshot?.metadata ?? {}, { index: 80 });

/** A 3 MiB store with position-dependent bytes. */
export const store = new Uint8Array(3 * 1024 * 1024).map((_, at) => (at * 31) % 251);

/** A snapshot port that records its calls. */
export class Snapshots implements SnapshotPort {
  readonly opened: SnapshotFormat[] = [];
  readonly begun: SnapshotFormat[] = [];
  openCount = 0;
  closedCount = 0;
  abortedCount = 0;
  readonly finished: Uint8Array[] = [];
  /** Sizes that were announced. */
  readonly announced: (number | undefined)[] = [];
  /** If set, an outgoing store throws this after its bytes, and an incoming store throws it from `finish`. */
  failure: Error | undefined;
  #isReceiving = false;

  async open(_message: Message, format: Promise<SnapshotFormat>): Promise<OutgoingSnapshot> {
    this.openCount++;
    this.opened.push(await format);
    const { failure } = this;
    let current = snapshotMessage;
    async function* read(): AsyncGenerator<Uint8Array> {
      yield store;
      if ((await format) === "pages") current = lastMessage;
      if (failure !== undefined) throw failure;
    }
    return {
      get message() {
        return current;
      },
      sizeBytes: store.length,
      bytes: read(),
      digest: () => createHash("sha256").update(store).digest(),
      close: () => void this.closedCount++,
    };
  }

  async begin(
    _message: Message,
    format: SnapshotFormat,
    sizeBytes: number | undefined,
  ): Promise<IncomingSnapshot> {
    if (this.#isReceiving) throw new Error("another snapshot is being received");
    this.#isReceiving = true;
    this.begun.push(format);
    this.announced.push(sizeBytes);
    const chunks: Uint8Array[] = [];
    return {
      write: async (more) => void chunks.push(...more),
      finish: async () => {
        this.#isReceiving = false;
        if (this.failure !== undefined) throw this.failure;
        this.finished.push(concatBytes(chunks));
      },
      abort: () => {
        this.#isReceiving = false;
        this.abortedCount++;
      },
    };
  }
}

export interface Pair {
  readonly sender: TestMember;
  readonly receiver: TestMember;
  readonly sent: Snapshots;
  readonly got: Snapshots;
}

/** Intercepts every chunk between the members, and may modify it. Returning false breaks the connection. */
export type Tap = (chunk: Buffer, direction: "toReceiver" | "toSender") => boolean;

interface PairOptions {
  readonly tap?: Tap;
  readonly limits?: Partial<PeerLimits>;
  readonly receiverClock?: Clock;
}

export async function startSnapshotPair(
  t: TestContext,
  { tap = () => true, limits = {}, receiverClock }: PairOptions = {},
): Promise<Pair> {
  const sent = new Snapshots();
  const got = new Snapshots();
  const sender = await startMember(t, 1, { snapshots: sent, limits });
  const receiver = await startMember(t, 2, { snapshots: got, limits, clock: receiverClock });
  const forward = (from: Socket, to: Socket, direction: Parameters<Tap>[1]): void => {
    from.on("data", (chunk: Buffer) => (tap(chunk, direction) ? to.write(chunk) : from.destroy()));
    from.on("error", () => {});
    from.on("close", () => to.end());
  };
  const proxy = createServer((inbound) => {
    const outbound = connect(receiver.port, "127.0.0.1");
    forward(inbound, outbound, "toReceiver");
    forward(outbound, inbound, "toSender");
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  t.after(() => proxy.close());
  sender.transport.addPeer(two, [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`]);
  return { sender, receiver, sent, got };
}
