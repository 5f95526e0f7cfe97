// Knows which history each file of the archive belongs to and when it was written, and checks each change that an archiver
// makes against that (rules 2 and 3).

import { textOf } from "../../../node/lib/bytes.ts";
import { type Archive, entriesOf } from "../../../node/tools/archive/archive.ts";
import {
  decodeBase,
  decodeRange,
  decodeSegment,
  names,
  rangeNumberOf,
} from "../../../node/tools/archive/format.ts";
import type { Point } from "../../../node/tools/archive/points.ts";
import { unpackEntries } from "../../../node/wire/packed-entries.ts";
import type { Committed, History } from "./cluster.ts";
import type { File } from "./storage.ts";
import type { World } from "./world.ts";

/** Confirmations come once a second, and the archiver may count one of them too many at each end of a window. */
const windowSlackMs = 3_000;

/** A base's record or a segment. */
export interface Fact {
  readonly name: string;
  readonly kind: "base" | "segment";
  readonly history: History;
  readonly rangeId: string;
  readonly sequence: number;
  /** The last entry in it. */
  readonly index: number;
  readonly writtenMs: number;
  /** For a base, when its snapshot began, at the earliest. */
  readonly takenMs: number;
  isPruned: boolean;
}

export interface State {
  readonly history: History;
  readonly entry: Committed;
}

export class Model {
  readonly facts = new Map<File, Fact>();
  /** The clusters that the user has consented to. */
  readonly adopted = new Set<bigint>();
  /** When the world last took a file away, other than by a safe lifecycle rule. */
  lossMs = Number.NEGATIVE_INFINITY;
  readonly #world: () => World;
  readonly #ranges = new Map<string, History>();

  constructor(world: () => World) {
    this.#world = world;
  }

  /** The facts of the files that the bucket has now. */
  get present(): readonly Fact[] {
    return [...this.#world().bucket.files.values()].flatMap((file) => this.facts.get(file) ?? []);
  }

  historyOf(rangeId: string): History | undefined {
    return this.#ranges.get(rangeId);
  }

  onWrite(name: string, file: File): void {
    const world = this.#world();
    world.trace(`  write ${name}`);
    if (name === names.range(rangeNumberOf(name))) this.#onRange(name, file);
    const about = { name, writtenMs: world.trueMs, takenMs: world.trueMs, isPruned: false };
    if (name.endsWith(".seg")) {
      const { rangeId, sequence, lastIndex: index } = decodeSegment(file.bytes, name).header;
      const history = this.#ranges.get(rangeId) as History;
      this.facts.set(file, { ...about, kind: "segment", history, rangeId, sequence, index });
    } else if (name.startsWith("bases/") && name.endsWith(".json")) {
      const { rangeId, sequence, mark } = decodeBase(file.bytes, name);
      const before = [...this.facts.values()].findLast(
        (one) => one.kind === "segment" && one.rangeId === rangeId && one.sequence < sequence,
      );
      const history = this.#ranges.get(rangeId) as History;
      this.facts.set(file, {
        ...about,
        kind: "base",
        history,
        rangeId,
        sequence,
        index: mark.index,
        takenMs: before?.writtenMs ?? 0,
      });
    }
  }

  #onRange(name: string, file: File): void {
    const world = this.#world();
    const { id, members, reason, parent } = decodeRange(file.bytes, name);
    if (this.#ranges.has(id)) return;
    const history = world.histories.find((one) =>
      one.members.some((member) => members.some((text: string) => text.endsWith(`:${member.directory}`))),
    );
    if (history === undefined) throw new Error(`${name} names no data directory`);
    world.count(`range: ${reason}${reason === "restore" && parent === null ? " without descent" : ""}`);
    const owners = this.present.filter(({ kind }) => kind === "base").map((fact) => fact.history);
    const rootOf = (one: History): History => (one.birth.parent ? rootOf(one.birth.parent) : one);
    // A snapshot names only its members, and they are the same after a cluster has come back empty.
    const isOfMembers = (owner: History) => owner.birth.clusterId === history.birth.parent?.birth.clusterId;
    const isRelated = [...this.#ranges.values()].some(
      (owner) => rootOf(owner) === rootOf(history) || isOfMembers(owner),
    );
    const wasEmptied =
      this.lossMs > world.trueMs - 2_000 ||
      (this.lossMs > 0 && !owners.some((owner) => owner.birth.clusterId !== history.birth.clusterId));
    if (owners.length > 0 && !isRelated && !wasEmptied && !this.adopted.has(history.birth.clusterId))
      world.fail("rule 3", `history ${history.birth.number} is archived without consent`);
    this.#ranges.set(id, history);
  }

  /** A file may go once a later base of its history or of a descendant has been archived for a whole window. */
  onRemove(name: string, file: File): void {
    const world = this.#world();
    const fact = this.facts.get(file);
    world.trace(`  remove ${name}`);
    if (fact === undefined) return;
    const all = [...this.facts.values()];
    // A file is useless once the world has taken the snapshots that it needs.
    const isUseless =
      this.lossMs > 0 &&
      (fact.kind === "base"
        ? !world.bucket.files.has(name.replace("json", "db"))
        : !this.present.some((one) => one.kind === "base" && one.rangeId === fact.rangeId));
    const isReplacement = (base: Fact) => {
      if (base.kind !== "base" || base === fact || !base.history.descendsFrom(fact.history)) return false;
      if (base.rangeId === fact.rangeId && base.sequence < fact.sequence + Number(fact.kind === "segment"))
        return false;
      const livedMs = world.histories
        .filter((one) => one.descendsFrom(base.history))
        .reduce(
          (sum, one) =>
            sum + Math.max(0, Math.min(one.endedMs, world.trueMs) - Math.max(one.bornMs, base.takenMs)),
          0,
        );
      // A copy does not replace a cluster that is still being archived.
      const copiedMs = all.find((one) => one.history === base.history)?.writtenMs ?? 0;
      const later = this.present.filter(
        (one) =>
          one.history === fact.history && one.writtenMs > copiedMs && one.writtenMs < world.trueMs - 5_000,
      );
      const isCopy = base.history !== fact.history && later.length > 5;
      return (
        !isCopy &&
        !base.isPruned &&
        Math.min(livedMs, world.trueMs - base.takenMs) >= world.windowMs - windowSlackMs
      );
    };
    if (!isUseless && !all.some(isReplacement))
      world.fail("rule 2", `${name} of history ${fact.history.birth.number} is deleted too early`);
    if (fact.kind === "base" && fact.history !== world.main) world.count("retention of an ancestor");
    fact.isPruned = true;
    world.count("deleted file");
  }

  /** Replays as replay.ts does. Rejects with an ArchiveError for a fault that a restore reports, and with an Error for a wrong state. */
  async replay(archive: Archive, { range, base, lastSequence, end }: Point): Promise<State> {
    let text = "";
    for await (const piece of archive.snapshot(range, base, [])) text += textOf(piece);
    const [number = 0, start = 0] = text.split(" ").map(Number);
    const history = this.#world().histories[number - 1] as History;
    let entry = history.log[start - 1] as Committed;
    const isAtEnd = () =>
      end.index === undefined ? entry.revision >= end.revision : entry.index >= end.index;
    for await (const segment of isAtEnd() ? [] : archive.segmentsAfter(range, base, lastSequence)) {
      for (const { index, data } of unpackEntries(await entriesOf(range, segment, []))) {
        if (index <= entry.index) continue;
        const next = history.log[entry.index];
        if (next?.index !== index || Buffer.compare(next.data, data) !== 0)
          throw new Error(`entry ${index} is not of history ${number}`);
        entry = next;
        if (isAtEnd()) return { history, entry };
      }
    }
    if (!isAtEnd()) throw new Error("the segments end before the point");
    return { history, entry };
  }
}
