// Tracks which history each archive file belongs to and when it was written, and checks each of an archiver's changes
// against that (rules 2 and 3).

import { textOf } from "../../../node/lib/bytes.ts";
import { type Archive, entriesOf } from "../../../node/tools/archive/format/archive.ts";
import {
  decodeBase,
  decodeRange,
  decodeSegment,
  names,
  rangeNumberOf,
  unmarkedNameOf,
} from "../../../node/tools/archive/format/format.ts";
import type { RangeRecord } from "../../../node/tools/archive/format/records.ts";
import type { Point } from "../../../node/tools/archive/read/points.ts";
import { unpackEntries } from "../../../node/wire/packed-entries.ts";
import type { Committed, History } from "./cluster.ts";
import type { SimEnvironment } from "./environment.ts";
import type { Bucket, File } from "./storage.ts";

/** Members confirm their progress once per second, and the archiver may count one extra at each end of a window. */
const windowSlackMs = 3_000;

/** Describes an archived base snapshot record or segment. */
export interface FileInfo {
  readonly name: string;
  readonly kind: "base" | "segment";
  readonly history: History;
  readonly rangeId: string;
  readonly sequence: number;
  /** The index of the last entry in the file. */
  readonly index: number;
  readonly writtenMs: number;
  /** For a base snapshot, the earliest time at which it may have begun. */
  readonly takenMs: number;
  isPruned: boolean;
}

export interface State {
  readonly history: History;
  readonly entry: Committed;
}

export class Model {
  readonly infos = new Map<File, FileInfo>();
  /** The IDs of the clusters that the user has allowed the archiver to adopt. */
  readonly adopted = new Set<bigint>();
  /** When a fault last deleted or damaged a file, other than by a safe lifecycle rule. */
  lossMs = Number.NEGATIVE_INFINITY;
  /** The files whose bytes a fault has changed. */
  readonly damaged = new Set<File>();
  /** The cluster that each record of `archive bootstrap` stands for. */
  readonly #bootstraps = new Map<File, History>();
  readonly #env: () => SimEnvironment;
  readonly #ranges = new Map<string, History>();
  readonly #timelines = new Map<number, Set<History>>();
  /** The files of the bucket in which each range began. */
  readonly #volumes = new Map<string, Bucket["files"]>();

  constructor(env: () => SimEnvironment) {
    this.#env = env;
  }

  /** The descriptions of the files that are in the bucket now. */
  get present(): readonly FileInfo[] {
    return [...this.#env().bucket.files.values()].flatMap((file) => this.infos.get(file) ?? []);
  }

  /** The segments that were written under the name of an earlier one. */
  get rewritten(): readonly FileInfo[] {
    const segments = [...this.infos.values()].filter(({ kind }) => kind === "segment");
    return [...Map.groupBy(segments, ({ name }) => name).values()].flatMap((versions) => versions.slice(1));
  }

  /** The cluster of the newest record of `archive bootstrap` that is in the bucket now. */
  get lastBootstrap(): History | undefined {
    const files = new Set(this.#env().bucket.files.values());
    return [...this.#bootstraps].findLast(([file]) => files.has(file))?.[1];
  }

  historyOf(rangeId: string): History | undefined {
    return this.#ranges.get(rangeId);
  }

  onWrite(name: string, file: File): void {
    const env = this.#env();
    env.trace(`  write ${name}`);
    if (name === names.range(rangeNumberOf(name))) this.#onRange(name, file);
    if (name.includes(".bootstrap-")) this.#bootstraps.set(file, env.histories.at(-1) as History);
    const marked = env.bucket.files.get(unmarkedNameOf(name));
    if (unmarkedNameOf(name) !== name) env.count("marker");
    if (unmarkedNameOf(name) !== name && marked !== undefined && !this.damaged.has(marked))
      env.fail("rule 5", `${name} is written for an intact file`);
    const about = { name, writtenMs: env.trueMs, takenMs: env.trueMs, isPruned: false };
    if (name.endsWith(".seg")) {
      const { rangeId, sequence, lastIndex: index } = decodeSegment(file.bytes, name).header;
      const history = this.#ranges.get(rangeId) as History;
      this.infos.set(file, { ...about, kind: "segment", history, rangeId, sequence, index });
    } else if (name.startsWith("bases/") && name.endsWith(".json")) {
      const { rangeId, sequence, mark } = decodeBase(file.bytes, name);
      const before = [...this.infos.values()].findLast(
        (one) => one.kind === "segment" && one.rangeId === rangeId && one.sequence < sequence,
      );
      const history = this.#ranges.get(rangeId) as History;
      this.infos.set(file, {
        ...about,
        kind: "base",
        history,
        rangeId,
        sequence,
        index: mark.index,
        takenMs: before?.writtenMs ?? 0,
      });
    }
    const rangeId = this.infos.get(file)?.rangeId;
    if (env.bucket.isVolume && rangeId !== undefined && this.#volumes.get(rangeId) !== env.bucket.files)
      env.fail("rule 4", `${name} belongs to a range on another volume`);
  }

  #onRange(name: string, file: File): void {
    const env = this.#env();
    const { id, members, reason, parent, timeline } = decodeRange(file.bytes, name);
    if (this.#ranges.has(id)) return;
    this.#volumes.set(id, env.bucket.files);
    const history =
      env.historiesById.get(id) ??
      env.histories.find((one) =>
        one.members.some((member) => members.some((text: string) => text.endsWith(`:${member.directory}`))),
      );
    if (history === undefined) throw new Error(`${name} names no data directory`);
    env.count(`range: ${reason}${reason === "restore" && parent === null ? " without descent" : ""}`);
    this.#checkLinks(history, { name, timeline, reason, parent });
    const owners = this.present.filter(({ kind }) => kind === "base").map((info) => info.history);
    const rootOf = (one: History): History => (one.origin.parent ? rootOf(one.origin.parent) : one);
    // A snapshot names only its members, which are the same after a cluster is recreated empty.
    const isOfMembers = (owner: History) =>
      owner.origin.clusterId === history.origin.parent?.origin.clusterId;
    const isRelated = [...this.#ranges.values()].some(
      (owner) => rootOf(owner) === rootOf(history) || isOfMembers(owner),
    );
    // An archiver lists the location before it writes its record, so it cannot know what has changed in between.
    const listedMs = env.trueMs - 2_000;
    const isClaimed = ({ kind, writtenMs, history: owner }: FileInfo) =>
      kind === "base" && writtenMs <= listedMs && owner.origin.clusterId !== history.origin.clusterId;
    const wasEmptied = this.lossMs > listedMs || (this.lossMs > 0 && !this.present.some(isClaimed));
    if (owners.length > 0 && !isRelated && !wasEmptied && !this.adopted.has(history.origin.clusterId))
      env.fail("rule 3", `history ${history.origin.number} is archived without consent`);
    this.#ranges.set(id, history);
  }

  /** A timeline holds one history, and its parent is one that its data comes from. */
  #checkLinks(
    history: History,
    {
      name,
      timeline,
      reason,
      parent,
    }: Pick<RangeRecord, "timeline" | "reason" | "parent"> & { name: string },
  ): void {
    const env = this.#env();
    const fail = (text: string) => env.fail("rule 1", `${name} of history ${history.origin.number} ${text}`);
    const linked = typeof parent === "object" && parent !== null && this.#ranges.get(parent.rangeId);
    if (linked && !history.descendsFrom(linked)) fail(`has history ${linked.origin.number} as its parent`);
    const owners = this.#timelines.get(timeline) ?? new Set();
    // While a volume is unmounted, another cluster can take a timeline's number.
    if (reason === "gap" && !owners.has(history)) fail(`continues timeline ${timeline} of another history`);
    this.#timelines.set(timeline, owners.add(history));
  }

  /** A file may be deleted once a later base snapshot of its history, or of a descendant, covers a whole window. */
  onRemove(name: string, file: File): void {
    const env = this.#env();
    const info = this.infos.get(file);
    env.trace(`  remove ${name}`);
    if (info === undefined) return;
    const all = [...this.infos.values()];
    // A file is useless once a fault has deleted the snapshots that it needs.
    const isUseless =
      this.lossMs > 0 &&
      (info.kind === "base"
        ? !env.bucket.files.has(name.replace("json", "db"))
        : !this.present.some((one) => one.kind === "base" && one.rangeId === info.rangeId));
    const isReplacement = (base: FileInfo) => {
      if (base.kind !== "base" || base === info || !base.history.descendsFrom(info.history)) return false;
      if (base.rangeId === info.rangeId && base.sequence < info.sequence + Number(info.kind === "segment"))
        return false;
      const livedMs = env.histories
        .filter((one) => one.descendsFrom(base.history))
        .reduce(
          (sum, one) =>
            sum + Math.max(0, Math.min(one.endedMs, env.trueMs) - Math.max(one.createdMs, base.takenMs)),
          0,
        );
      // A copy does not replace a cluster that is still being archived.
      const copiedMs = all.find((one) => one.history === base.history)?.writtenMs ?? 0;
      const later = this.present.filter(
        (one) =>
          one.history === info.history && one.writtenMs > copiedMs && one.writtenMs < env.trueMs - 5_000,
      );
      const isCopy = base.history !== info.history && later.length > 5;
      return (
        !isCopy &&
        !base.isPruned &&
        Math.min(livedMs, env.trueMs - base.takenMs) >= env.windowMs - windowSlackMs
      );
    };
    if (!isUseless && !all.some(isReplacement))
      env.fail("rule 2", `${name} of history ${info.history.origin.number} is deleted too early`);
    if (info.kind === "base" && info.history !== env.main) env.count("retention of an ancestor");
    info.isPruned = true;
    // A copy can replace a running cluster while its archiver is down. That archiver then finds its files lost.
    const hasBase = this.present.some(
      (one) => one.kind === "base" && one.history === info.history && !one.isPruned,
    );
    if (info.kind === "base" && !hasBase && info.history.endedMs > env.trueMs) this.lossMs = env.trueMs;
    env.count("deleted file");
  }

  /** Replays as replay.ts does. Rejects with an ArchiveError for a fault that a restore reports, and with an Error for a wrong state. */
  async replay(archive: Archive, { range, base, lastSequence, end }: Point): Promise<State> {
    let text = "";
    for await (const piece of archive.snapshot(range, base, [])) text += textOf(piece);
    const [number = 0, start = 0] = text.split(" ").map(Number);
    const history = this.#env().histories[number - 1] as History;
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
