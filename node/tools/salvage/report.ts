// Tells the user what a salvage has lost, and what its files cannot prove.

import { keyText } from "../../lib/text/key-text.ts";
import type { Context } from "../command.ts";
import type { Result } from "../snapshot/result.ts";
import type { Loss } from "./rebuild.ts";
import type { Salvaged } from "./salvage.ts";

/** The result must fit into a termination message, so it has only the beginning of the first losses. */
const [shownLossesMax, shownCharsMax] = [3, 200];

export class Report {
  readonly lost = { count: 0, first: [] as string[] };
  readonly #context: Context;
  readonly #warnings: string[] = [];
  #position: Salvaged["position"] | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  addLoss({ kind, key, revision, text }: Loss): void {
    const name = key && keyText(key);
    this.#list({ level: "warn", msg: "data is lost", kind, key: name, revision, details: text });
    const shown = name === undefined ? text : `key ${name.slice(0, shownCharsMax / 2)}: ${text}`;
    if (this.lost.count++ < shownLossesMax) this.lost.first.push(shown.slice(0, shownCharsMax));
  }

  /** Adds what is uncertain but needs no consent. `bump` is the amount by which the revision is raised. */
  addDoubts({ position, mayHavePeers, isTorn, unverified }: Salvaged, bump: number): void {
    if (unverified !== undefined) {
      let zeroedCount = 0;
      for (const { key, hasZeros } of unverified) {
        const details = hasZeros
          ? "a disk block of it holds only zeros"
          : "the loss of a disk block of it would not show";
        const level = hasZeros ? "warn" : "info";
        this.#list({
          level,
          msg: "a value cannot be verified",
          kind: "unverified",
          key: keyText(key),
          details,
        });
        zeroedCount += Number(hasZeros);
      }
      this.#warn("etcd's store has no checksums, so damage inside a key or a value can go unnoticed");
      if (zeroedCount > 0)
        this.#warn(
          `${zeroedCount} values may be damaged, because a disk block of them holds only zeros: the log lists their keys`,
        );
    }
    if (isTorn)
      this.#warn(
        "the WAL ends with an incomplete record, which is left out. After a power cut, no client had a response for it, unless the disk has lost synced data",
      );
    if (!mayHavePeers) return;
    this.#position = position;
    this.#warn(
      "the cluster may have had other members, whose quorum can have acknowledged writes that this member lacks. Of " +
        "several survivors, keep only the result with the highest term, and then the highest index: this one has " +
        `term ${position.term ?? "unknown"} and index ${position.index}. ` +
        (bump > 0
          ? `The revision is raised by ${bump}, so watchers start anew`
          : "Revisions that clients have seen may be used again"),
    );
  }

  /** The fields for the command's result. */
  get fields(): Result {
    const { lost } = this;
    const warnings = this.#warnings;
    return {
      ...(lost.count > 0 && { lost }),
      ...(warnings.length > 0 && { warnings }),
      position: this.#position,
    };
  }

  #warn(text: string): void {
    this.#warnings.push(text);
    this.#list({ level: "warn", msg: text });
  }

  /** The logger drops lines when its reader is slow, and these must be complete. */
  #list(line: Readonly<Record<string, unknown>>): void {
    this.#context.write(2, `${JSON.stringify(line)}\n`);
  }
}
