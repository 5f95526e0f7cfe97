// Writes random archives of one timeline with several ranges. Their segments have time marks, but no entries.

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { SeededRandom } from "../../../lib/random.ts";
import type { TimeMark } from "../../../wire/rpc.ts";
import { emptyTailOf, type Tail, tailAfter } from "../format/archive.ts";
import { encodeRecord, encodeSegment, names } from "../format/format.ts";
import { legacyDefaults } from "../format/legacy.ts";
import type { RangeRecord, SegmentHeader } from "../format/records.ts";

const plain = { compression: "none", encryption: "none" } as const;
export const rangeCount = 3;

/** Returns each range's marks from its first base snapshot on. Segments start just before a directory boundary. */
export function writeArchive(
  dir: string,
  random: SeededRandom,
  clusterIdOf = (_range: number) => "c",
): readonly (readonly TimeMark[])[] {
  const write = (name: string, bytes: Uint8Array) => {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), bytes);
  };
  let mark: TimeMark = { timeMs: 0, index: 0, revision: 0 };
  const nextMark = (): TimeMark => {
    mark = {
      timeMs: mark.timeMs + 1 + random.below(50),
      index: mark.index + 1 + random.below(3),
      revision: mark.revision + 1,
    };
    return mark;
  };
  return Array.from({ length: rangeCount }, (_, i) => {
    const marks = [nextMark()];
    const range: RangeRecord = {
      ...{ number: i + 1, id: `a${i}`, timeline: 1, clusterId: clusterIdOf(i + 1), reason: "gap" },
      ...{ startedMs: mark.timeMs, lastIndex: mark.index, anchor: null, parent: null, members: [] },
    };
    write(names.range(range.number), encodeRecord(range));
    let tail: Tail = { ...emptyTailOf(range), sequence: 995 };
    for (let count = 0, countMax = 1 + random.below(12); count < countMax; count++) {
      const link = {
        rangeId: range.id,
        sequence: tail.sequence + 1,
        previous: tail.checksum,
        totalBytes: 0,
        period: legacyDefaults.period,
        ...plain,
      };
      if (count === 0 || random.below(4) === 0) {
        const base = { ...legacyDefaults, ...link, mark, coveredMs: mark.timeMs };
        write(names.snapshot(range.number, base), Uint8Array.of(1));
        write(
          names.base(range.number, base),
          encodeRecord({ ...base, sha256: "0", snapshotBytes: 1, minLeaseTtlSeconds: 2 }),
        );
      }
      const own = Array.from({ length: 1 + random.below(3) }, nextMark);
      marks.push(...own);
      const header: SegmentHeader = {
        ...{ ...link, firstIndex: tail.lastIndex + 1, lastIndex: mark.index, anchor: null, entryBytes: 0 },
        marks: own.map(({ timeMs, index, revision }) => [timeMs, index, revision]),
        lastMark: mark,
        completeMs: mark.timeMs,
        coveredMs: mark.timeMs,
        keyCount: null,
      };
      const { bytes, checksum } = encodeSegment(header, []);
      write(names.segment(range.number, header.sequence), bytes);
      tail = tailAfter({ header, checksum });
    }
    return marks;
  });
}
