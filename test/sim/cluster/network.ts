// The network between simulated members: messages are dropped, duplicated, delayed and reordered, and links are cut in
// one direction or both. A snapshot is sent as the store image that the receiver would have built from the file.

import type { NodeId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import type { MemoryImage } from "../../../node/storage/testing/memory-engine.ts";
import type { Message } from "../../../node/wire/raft.ts";
import type { Scheduler } from "../scheduler.ts";

export interface NetworkSettings {
  /** Percent of messages that are dropped. */
  readonly drop: number;
  readonly duplicate: number;
  readonly delayMsMax: number;
  /** Percent of messages that are delayed for a long time. */
  readonly clog: number;
  /** Percent of messages that arrive a second time, long after. */
  readonly replay: number;
}

export interface NetworkPorts {
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly settings: NetworkSettings;
  readonly deliver: (message: Message, store: MemoryImage | undefined) => void;
  /** The sender learns that a message to this peer was lost, as a transport would notice. */
  readonly onUnreachable: (from: NodeId, to: NodeId) => void;
}

const clogMsMax = 3_000;
const replayMsMax = 3_000;
const storeMsMax = 500;

export class VirtualNetwork {
  readonly #ports: NetworkPorts;
  /** The directions that drop all messages, as "from>to". */
  #cut = new Set<string>();
  #isHealed = false;
  /** True once a forwarded proposal was sent twice, so that its request may be in the Raft log twice. */
  hasRepeatedProposal = false;

  constructor(ports: NetworkPorts) {
    this.#ports = ports;
  }

  send(message: Message, store: MemoryImage | undefined): void {
    const { scheduler, random, settings, onUnreachable } = this.#ports;
    const { from, to } = message;
    const isLost =
      this.#cut.has(direction(from, to)) || (!this.#isHealed && random.below(100) < settings.drop);
    if (isLost) {
      scheduler.at(1, { incarnation: 0, kind: "unreachable", run: () => onUnreachable(from, to) });
      return;
    }
    const run = (): void => {
      if (!this.#cut.has(direction(from, to))) this.#ports.deliver(message, store);
    };
    const kind = `deliver ${message.type}`;
    scheduler.at(this.#delayMs(store !== undefined), { incarnation: 0, kind, run });
    if (this.#isHealed || store !== undefined) return;
    const repeat = (delayMs: number): void => {
      this.hasRepeatedProposal ||= message.type === "MsgProp";
      scheduler.at(delayMs, { incarnation: 0, kind: `repeat ${message.type}`, run });
    };
    if (random.below(100) < settings.duplicate) repeat(this.#delayMs(false));
    if (random.below(100) < settings.replay) repeat(random.below(replayMsMax));
  }

  /** Cuts one direction. */
  cut(from: NodeId, to: NodeId): void {
    this.#cut.add(direction(from, to));
  }

  /** Cuts all links between the two groups, in both directions. */
  partition(side: readonly NodeId[], others: readonly NodeId[]): void {
    for (const a of side) {
      for (const b of others) {
        this.cut(a, b);
        this.cut(b, a);
      }
    }
  }

  /** Cuts each direction between these members with a probability of 1/2. */
  cutRandomLinks(ids: readonly NodeId[]): void {
    const { random } = this.#ports;
    for (const from of ids) {
      for (const to of ids) if (from !== to && random.below(2) === 0) this.cut(from, to);
    }
  }

  /** Restores all links. */
  reconnect(): void {
    this.#cut.clear();
  }

  /** Restores all links and ends all network faults. */
  heal(): void {
    this.reconnect();
    this.#isHealed = true;
  }

  #delayMs(isStore: boolean): number {
    const { random, settings } = this.#ports;
    if (isStore) return 1 + random.below(storeMsMax);
    if (!this.#isHealed && random.below(100) < settings.clog) return random.below(clogMsMax);
    return random.below(1 + settings.delayMsMax) / 2;
  }
}

function direction(from: NodeId, to: NodeId): string {
  return `${from}>${to}`;
}
