// Remembers the restored clusters that have run beside the cluster that they were restored from, as in a recovery drill. An empty
// marker in the archive keeps such a copy from taking the location later, while the original's archiver is down.

import type { Archive } from "../format/archive.ts";
import { names } from "../format/format.ts";
import type { RangeState } from "../read/spans.ts";
import { directoryOf, type MemberInfo } from "../source/source.ts";

export class Copies {
  /** The data directories that are known to be copies, each with the range in which it has a marker, if any. */
  readonly #marked = new Map<string, string | undefined>();

  /** `members` are those of one cluster, and `timeline` has the ranges of its parent. Rejects with the storage's error. */
  async has(
    archive: Archive,
    members: readonly MemberInfo[],
    timeline: readonly RangeState[],
  ): Promise<boolean> {
    for (const directory of members.map(directoryOf)) {
      if (this.#marked.has(directory)) return true;
      for (const { record } of timeline) {
        if (!(await archive.at(names.copy(record.number, directory)).exists())) continue;
        this.#marked.set(directory, record.id);
        return true;
      }
    }
    return false;
  }

  /** Rejects with the storage's error, but remembers the members even then. */
  async add(archive: Archive, members: readonly MemberInfo[], { record }: RangeState): Promise<void> {
    const unmarked = members.map(directoryOf).filter((one) => this.#marked.get(one) !== record.id);
    for (const directory of unmarked) this.#marked.set(directory, undefined);
    for (const directory of unmarked) {
      await archive.create(names.copy(record.number, directory), []);
      this.#marked.set(directory, record.id);
    }
  }
}
