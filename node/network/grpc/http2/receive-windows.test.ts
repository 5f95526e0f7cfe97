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
  /** The server's side: of the message that comes in. */
  missingBytes: number;
}

/** A client and the windows, with a line between them on which things take their time. */
class Line {
  readonly uploads: Upload[] = [];
  readonly windows: ReceiveWindows;
  readonly #up: (() => void)[] = [];
  readonly #down: (() => void)[] = [];
  #connectionWindow = initialWindowBytes;
  initialWindow = initialWindowBytes;
  heldBytes = 0;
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

  /** The client sends messages of these sizes on a stream of their own. */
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

  /** Everything that is under way arrives, one way and then the other; false when nothing was. */
  roundTrip(): boolean {
    this.roundTrips += 1;
    for (const arrive of this.#down.splice(0)) arrive();
    // A frame of each in turn, as clients do.
    for (let isSending = true; isSending; ) {
      isSending = false;
      for (const upload of this.uploads) if (this.send(upload)) isSending = true;
    }
    const arriving = this.#up.splice(0);
    for (const arrive of arriving) arrive();
    return arriving.length > 0 || this.#down.length > 0;
  }

  /** The client sends a frame of a stream if it may. */
  send(upload: Upload): boolean {
    const bytes = Math.min(frameBytesMax, upload.unsentBytes, upload.window, this.#connectionWindow);
    if (bytes <= 0) return false;
    upload.unsentBytes -= bytes;
    upload.window -= bytes;
    this.#connectionWindow -= bytes;
    this.#up.push(() => this.#receive(upload, bytes));
    return true;
  }

  /** Something arrives at one of the ends. */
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
    this.heldBytes += bytes;
    this.heldBytesHighest = Math.max(this.heldBytesHighest, this.heldBytes);
    upload.missingBytes -= bytes;
    while (upload.missingBytes <= 0 && messages.length > 0) {
      const whole = messages.shift() as number;
      this.heldBytes -= whole;
      this.windows.release(stream, whole);
      upload.missingBytes += messages[0] ?? 0;
    }
    if (messages.length === 0) this.windows.forget(stream);
    else this.windows.grant(stream, stream.heldBytes === 0 ? 0 : upload.missingBytes);
  }
}

const megabyte = 1024 * 1024;

test("a message that is larger than the window comes in two round trips, and later ones in one", () => {
  const line = new Line();
  const tripsOf = (): number => {
    const before = line.roundTrips;
    const { stream } = line.upload(megabyte);
    while (stream.isRemoteOpen) assert.ok(line.roundTrip());
    return line.roundTrips - before;
  };
  assert.deepEqual([tripsOf(), tripsOf(), tripsOf()], [2, 1, 1]);
});

test("a thousand large messages together share the line, and memory stays within its bound", () => {
  const line = new Line();
  for (let i = 0; i < 3; i++) line.upload(2 * megabyte);
  while (line.roundTrip()) {}
  assert.equal(line.initialWindow, 2 * megabyte);
  for (let i = 0; i < 1000; i++) line.upload(megabyte);
  const before = line.roundTrips;
  while (line.roundTrip()) {}
  assert.ok(line.uploads.every(({ stream }) => !stream.isRemoteOpen));
  assert.ok(line.heldBytesHighest < 64 * megabyte, `${line.heldBytesHighest} bytes were held`);
  // A thousand times a megabyte, at most 16 of them a round trip.
  assert.ok(line.roundTrips - before < 200, `${line.roundTrips - before} round trips`);
});

test("whatever comes in whatever order, no client is held back for good, and none sends more than it may", () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = new SeededRandom(seed);
    const line = new Line();
    for (let step = 0; step < 4000; step++) {
      const upload = line.uploads[random.below(line.uploads.length + 1)];
      if (upload !== undefined) line.send(upload);
      else if (line.uploads.length < 200) {
        const sizes = [10, 20_000, 300_000, megabyte, 3 * megabyte];
        const count = 1 + random.below(3);
        line.upload(...Array.from({ length: count }, () => sizes[random.below(sizes.length)] as number));
      }
      line.arrive(random.below(2) === 0);
    }
    while (line.roundTrip()) {}
    const stuck = line.uploads.filter(({ stream }) => stream.isRemoteOpen);
    assert.equal(stuck.length, 0, `seed ${seed}`);
  }
});
