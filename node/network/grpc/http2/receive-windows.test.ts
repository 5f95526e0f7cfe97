import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../lib/random.ts";
import { frameBytesMax, initialWindowBytes } from "./protocol.ts";
import { ReceiveWindows, streamWindowBytes } from "./receive-windows.ts";
import { Stream } from "./stream.ts";

const nothing = (): void => {};
const owner = { onData: nothing, onEnd: nothing, onReset: nothing, onDrain: nothing, onOverload: nothing };

interface Upload {
  readonly stream: Stream;
  readonly messages: number[];
  /** The client's side. */
  window: number;
  unsentBytes: number;
  /** The server's side: the bytes still missing from the current message. */
  missingBytes: number;
}

/** A simulated client connected to the receive windows by a link with latency. */
class Link {
  readonly uploads: Upload[] = [];
  readonly windows: ReceiveWindows;
  readonly #up: (() => void)[] = [];
  readonly #down: (() => void)[] = [];
  #connectionWindow = initialWindowBytes;
  initialWindow = initialWindowBytes;
  bufferedBytes = 0;
  heldBytesHighest = 0;
  roundTrips = 0;

  constructor() {
    this.windows = new ReceiveWindows(
      {
        windowUpdate: (id, bytes) =>
          this.#down.push(() => {
            if (id === 0) this.#connectionWindow += bytes;
            else (this.uploads[id >>> 1] as Upload).window += bytes;
          }),
        initialWindow: (bytes) => this.#settings(bytes),
        probe: () => this.#down.push(() => this.#up.push(() => this.windows.onProbeAck())),
        streams: () => this.uploads.map(({ stream }) => stream).filter(({ isRemoteOpen }) => isRemoteOpen),
      },
      2 * 1024 * 1024,
    );
    this.#settings(streamWindowBytes);
    this.windows.open();
  }

  /** Makes the client send messages of these sizes on a new stream. */
  upload(...messages: number[]): Upload {
    const stream = new Stream({
      id: 2 * this.uploads.length + 1,
      owner,
      isRemoteOpen: true,
      sendWindow: 0,
      bodyBytes: undefined,
    });
    const unsentBytes = messages.reduce((sum, bytes) => sum + bytes, 0);
    const window = this.initialWindow;
    const upload = { stream, messages, window, unsentBytes, missingBytes: messages[0] as number };
    this.uploads.push(upload);
    return upload;
  }

  /** Delivers everything in flight, first to the client and then to the server. Returns false when the link is idle. */
  roundTrip(): boolean {
    this.roundTrips += 1;
    for (const arrive of this.#down.splice(0)) arrive();
    // The streams send one frame each in round-robin order, as real clients do.
    for (let isSending = true; isSending;) {
      isSending = false;
      for (const upload of this.uploads) if (this.send(upload)) isSending = true;
    }
    const arriving = this.#up.splice(0);
    for (const arrive of arriving) arrive();
    return arriving.length > 0 || this.#down.length > 0;
  }

  /** Sends one frame of the upload if the windows allow it. */
  send(upload: Upload): boolean {
    const bytes = Math.min(frameBytesMax, upload.unsentBytes, upload.window, this.#connectionWindow);
    if (bytes <= 0) return false;
    upload.unsentBytes -= bytes;
    upload.window -= bytes;
    this.#connectionWindow -= bytes;
    this.#up.push(() => this.#receive(upload, bytes));
    return true;
  }

  /** Delivers the next frame in flight to the server (`isUp`) or to the client. */
  arrive(isUp: boolean): void {
    (isUp ? this.#up : this.#down).shift()?.();
  }

  #settings(bytes: number): void {
    this.#down.push(() => {
      for (const upload of this.uploads) upload.window += bytes - this.initialWindow;
      this.initialWindow = bytes;
      this.#up.push(() => this.windows.onSettingsAck());
    });
  }

  #receive(upload: Upload, bytes: number): void {
    const { stream, messages } = upload;
    assert.ok(this.windows.onConnectionBytes(bytes));
    assert.ok(this.windows.onStreamBytes(stream, bytes));
    assert.ok(this.windows.hold(stream, bytes));
    this.bufferedBytes += bytes;
    this.heldBytesHighest = Math.max(this.heldBytesHighest, this.bufferedBytes);
    upload.missingBytes -= bytes;
    while (upload.missingBytes <= 0 && messages.length > 0) {
      const whole = messages.shift() as number;
      this.bufferedBytes -= whole;
      this.windows.release(stream, whole);
      upload.missingBytes += messages[0] ?? 0;
    }
    if (messages.length === 0) this.windows.forget(stream);
    else this.windows.grant(stream, stream.bufferedBytes === 0 ? 0 : upload.missingBytes);
  }
}

const megabyte = 1024 * 1024;

test("the first message larger than the window takes two round trips, and later messages take one", () => {
  const link = new Link();
  const tripsOf = (): number => {
    const before = link.roundTrips;
    const { stream } = link.upload(megabyte);
    while (stream.isRemoteOpen) assert.ok(link.roundTrip());
    return link.roundTrips - before;
  };
  assert.deepEqual([tripsOf(), tripsOf(), tripsOf()], [2, 1, 1]);
});

test("1,000 concurrent uploads of large messages all complete, and the buffered bytes stay within the memory limit", () => {
  const link = new Link();
  for (let i = 0; i < 3; i++) link.upload(2 * megabyte);
  while (link.roundTrip()) {}
  assert.equal(link.initialWindow, 2 * megabyte);
  for (let i = 0; i < 1000; i++) link.upload(megabyte);
  const before = link.roundTrips;
  while (link.roundTrip()) {}
  assert.ok(link.uploads.every(({ stream }) => !stream.isRemoteOpen));
  assert.ok(link.heldBytesHighest < 64 * megabyte, `${link.heldBytesHighest} bytes were held`);
  // 1,000 messages of 1 MiB, at most 16 per round trip.
  assert.ok(link.roundTrips - before < 200, `${link.roundTrips - before} round trips`);
});

test("under random schedules, no upload stalls forever and none exceeds its window", () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = new SeededRandom(seed);
    const link = new Link();
    for (let step = 0; step < 4000; step++) {
      const upload = link.uploads[random.below(link.uploads.length + 1)];
      if (upload !== undefined) link.send(upload);
      else if (link.uploads.length < 200) {
        const sizes = [10, 20_000, 300_000, megabyte, 3 * megabyte];
        const count = 1 + random.below(3);
        link.upload(...Array.from({ length: count }, () => sizes[random.below(sizes.length)] as number));
      }
      link.arrive(random.below(2) === 0);
    }
    while (link.roundTrip()) {}
    const stuck = link.uploads.filter(({ stream }) => stream.isRemoteOpen);
    assert.equal(stuck.length, 0, `seed ${seed}`);
  }
});
