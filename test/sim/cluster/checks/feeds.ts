// Reads the entries of every member as an archiver does: one feed keeps up, and another starts far back, where it needs
// the WAL. Each feed must deliver exactly the committed entries, in order and without gaps.

import { EntryFeed } from "../../../../node/core/replica/entry-feed.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { equalBytes } from "../../../../node/lib/bytes.ts";
import { hexId } from "../../../../node/lib/ids.ts";
import { readCommitted } from "../../../../node/storage/wal/committed.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import type { SimCluster } from "../cluster.ts";
import { memberDir, type SimMember } from "../sim-member.ts";

/** The late feed is slow, so that compactions, snapshots and crashes happen while it reads. */
const lateStepsMax = 3;

export class Feeds {
  readonly #cluster: SimCluster;
  readonly #feeds = new WeakMap<Replica, { current: EntryFeed | undefined; late: EntryFeed | undefined }>();
  #lateCount = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  read(member: SimMember): void {
    const { replica } = member;
    if (replica === undefined) return;
    // A sole voter that starts can apply entries whose commit it did not live to see. This checks that they are durable.
    this.#cluster.oracle.follow(replica, replica.appliedIndex);
    const open = (start: number) =>
      new EntryFeed(
        () => replica.appliedLog,
        (span) => readCommitted(member.disk, `${memberDir}/wal`, span),
        Math.max(1, start),
      );
    const { firstIndex } = replica.appliedLog;
    // This draws no random numbers, so that the feeds do not change the course of a seed.
    const { current = open(firstIndex), late = open(firstIndex - (this.#lateCount++ % 40) - 1) } =
      this.#feeds.get(replica) ?? {};
    this.#feeds.set(replica, {
      current: this.#advance(replica, current, Number.POSITIVE_INFINITY) === "lost" ? undefined : current,
      late: this.#advance(replica, late, lateStepsMax) === "entries" ? late : undefined,
    });
  }

  #advance(replica: Replica, feed: EntryFeed, stepsMax: number): "entries" | "upToDate" | "lost" {
    for (let i = 0; i < stepsMax; i++) {
      const start = feed.nextIndex;
      const step = feed.read();
      if (step.kind !== "entries") return step.kind;
      if (step.entries.length > 0 && start < replica.appliedLog.firstIndex)
        this.#cluster.note("feeds from the WAL");
      for (const [offset, entry] of step.entries.entries()) this.#check(replica, entry, start + offset);
    }
    return "entries";
  }

  #check({ nodeId, appliedIndex }: Replica, entry: Entry, wantedIndex: number): void {
    const { index, term, type, data } = entry;
    const committed = this.#cluster.history.committed.get(wantedIndex);
    const isSame = index === wantedIndex && term === committed?.term && type === committed.type;
    this.#cluster.guarantees.check(
      "entryFeed",
      index <= appliedIndex && isSame && equalBytes(data, committed.data),
      () =>
        `${hexId(nodeId)} has applied ${appliedIndex}, and feeds ${index}/${term} as entry ${wantedIndex}`,
    );
  }
}
