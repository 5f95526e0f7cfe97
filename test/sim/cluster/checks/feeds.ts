// Reads the entries of every member as an archiver does: one feed keeps up, and another starts far back, where it needs
// the WAL. Each feed must deliver exactly the committed entries, in order and without gaps.

import { EntryFeed } from "../../../../node/core/replica/entry-feed.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { must } from "../../../../node/lib/assert.ts";
import { equalBytes } from "../../../../node/lib/bytes.ts";
import { hexId } from "../../../../node/lib/ids.ts";
import type { Disk } from "../../../../node/storage/disk.ts";
import { runSteps } from "../../../../node/storage/disk-steps.ts";
import type { CommittedReader } from "../../../../node/storage/wal/committed.ts";
import type { Entry } from "../../../../node/wire/raft.ts";
import type { SimCluster } from "../cluster.ts";
import type { SimMember } from "../sim-member.ts";

/** The late feed is slow, so that compactions, snapshots and crashes happen while it reads. */
const lateStepsMax = 3;

interface Feed {
  readonly entries: EntryFeed;
  readonly wal: CommittedReader;
}

export class Feeds {
  readonly #cluster: SimCluster;
  readonly #feeds = new WeakMap<Replica, { current: Feed | undefined; late: Feed | undefined }>();
  #lateCount = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  read(member: SimMember): void {
    const { disk, replica } = member;
    if (replica === undefined) return;
    // A sole voter that starts can apply entries whose commit it did not live to see. This checks that they are durable.
    this.#cluster.oracle.follow(replica, replica.appliedIndex);
    const open = (start: number): Feed => ({
      entries: new EntryFeed(() => replica.appliedLog, Math.max(1, start)),
      wal: must(member.wal, "a running member has a WAL").openReader(),
    });
    const { firstIndex } = replica.appliedLog;
    // This draws no random numbers, so that the feeds do not change the course of a seed.
    const { current = open(firstIndex), late = open(firstIndex - (this.#lateCount++ % 40) - 1) } =
      this.#feeds.get(replica) ?? {};
    const source = { disk, replica };
    this.#feeds.set(replica, {
      current: this.#advance(source, current, Number.POSITIVE_INFINITY) === "lost" ? undefined : current,
      late: this.#advance(source, late, lateStepsMax) === "entries" ? late : undefined,
    });
  }

  #advance(
    { disk, replica }: { readonly disk: Disk; readonly replica: Replica },
    feed: Feed,
    stepsMax: number,
  ): "entries" | "upToDate" | "lost" {
    for (let i = 0; i < stepsMax; i++) {
      const start = feed.entries.nextIndex;
      let step = feed.entries.read();
      if (step.kind === "inWal") {
        const result = runSteps(disk, feed.wal.read(step.span));
        if (typeof result === "string") return "lost";
        this.#cluster.note("feeds from the WAL");
        step = feed.entries.deliver(result);
      }
      if (step.kind !== "entries") return "upToDate";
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
