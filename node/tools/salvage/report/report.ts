// Tells the user what a salvage has lost, and what its files cannot prove. It writes the complete list, and keeps what the
// JSON result and the summary need.

import { etcdReleasesFor } from "../../../core/membership/etcd-releases.ts";
import { StoreMetadata } from "../../../datadir/store-metadata.ts";
import { keyText } from "../../../lib/text/key-text.ts";
import type { Result } from "../../snapshot/result.ts";
import type { Loss } from "../losses.ts";
import type { Salvaged } from "../salvage.ts";
import { countKeys, type KeyCounts } from "./key-counts.ts";
import type { FindingList } from "./list.ts";

/** The number of losses of some kind, and the first few as text. */
export interface Tally {
  count: number;
  readonly first: string[];
}

/** What is known about a recovered store. */
export interface Findings extends Pick<Salvaged, "basis" | "position" | "hasChecksums" | "mayHavePeers"> {
  readonly counts: KeyCounts;
  readonly lossesByKind: ReadonlyMap<Loss["kind"], Tally>;
  /** Any change after this revision may be lost. Infinity if the files show the member's last state. */
  readonly lastKnownRevision: number;
  readonly unverifiedCount: number;
  /** The amount by which the revision is raised. */
  readonly bump: number;
  /** The etcd releases that can start on a snapshot file of the store. */
  readonly etcdReleases: readonly string[];
}

/** The result must fit into a termination message, so it has only the beginning of the first losses. */
const shownLossesMax = 3;
const shownCharsMax = 200;

export class Report {
  readonly lost: Tally = { count: 0, first: [] };
  readonly warnings: string[] = [];
  /** Undefined until a store is recovered. */
  findings: Findings | undefined;
  readonly list: FindingList;

  constructor(list: FindingList) {
    this.list = list;
  }

  /** `bump` is the amount by which the revision is raised. */
  add(salvaged: Salvaged, bump: number): void {
    const lossesByKind = new Map<Loss["kind"], Tally>();
    let lastKnownRevision = Infinity;
    for (const loss of salvaged.losses) {
      const { kind, key, revision, lastRevision, text } = loss;
      const name = key && keyText(key);
      this.list.add({
        level: "warn",
        msg: "data is lost",
        kind,
        key: name,
        revision,
        lastRevision,
        details: text,
      });
      const ofKind = lossesByKind.getOrInsert(kind, { count: 0, first: [] });
      const shown = name === undefined ? text : `key ${name.slice(0, shownCharsMax / 2)}: ${text}`;
      for (const tally of [this.lost, ofKind])
        if (tally.count++ < shownLossesMax) tally.first.push(shown.slice(0, shownCharsMax));
      if (kind === "revisions" && lastRevision === undefined)
        lastKnownRevision = Math.min(lastKnownRevision, (revision ?? 1) - 1);
    }
    const unverifiedCount = this.#listUnverified(salvaged);
    this.#addDoubts(salvaged, bump);
    const { basis, position, hasChecksums, mayHavePeers } = salvaged;
    const counts = countKeys(salvaged);
    const origin = { basis, position, hasChecksums, mayHavePeers };
    const etcdReleases = etcdReleasesFor(StoreMetadata.of(salvaged.replay.backend));
    this.findings = {
      ...origin,
      counts,
      lossesByKind,
      lastKnownRevision,
      unverifiedCount,
      bump,
      etcdReleases,
    };
  }

  /** The fields for the command's result. */
  get fields(): Result {
    const { lost, warnings, findings } = this;
    return {
      lost: lost.count > 0 ? lost : undefined,
      warnings: warnings.length > 0 ? warnings : undefined,
      position: findings?.mayHavePeers ? findings.position : undefined,
      reportFile: this.list.path,
    };
  }

  #listUnverified(salvaged: Salvaged): number {
    let count = 0;
    for (const key of salvaged.unverifiedKeys()) {
      const details = "nothing suggests damage, but the loss of a disk block of it need not show";
      this.list.add({
        level: "info",
        msg: "a value cannot be verified",
        kind: "unverified",
        key: keyText(key),
        details,
      });
      count++;
    }
    return count;
  }

  /** Adds what is uncertain but needs no consent. */
  #addDoubts({ position, mayHavePeers, isTorn }: Salvaged, bump: number): void {
    if (isTorn)
      this.#warn(
        "the WAL ends with an incomplete record, which is left out. After a power cut, no client had a response for it, unless the disk has lost synced data",
      );
    if (!mayHavePeers) return;
    const effect =
      bump > 0
        ? `The revision is raised by ${bump}, so watchers start anew`
        : "Revisions that clients have seen may be used again";
    this.#warn(
      "the cluster may have had other members, whose quorum can have acknowledged writes that this member lacks. Of " +
        "several survivors, keep only the result with the highest term, and then the highest index: this one has " +
        `term ${position.term ?? "unknown"} and index ${position.index}. ${effect}`,
    );
  }

  #warn(text: string): void {
    this.warnings.push(text);
    this.list.add({ level: "warn", msg: text });
  }
}
