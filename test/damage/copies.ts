// Salvages copies of a running member's directory, in which each block of the store is from another moment. The member
// was once restored, so its WAL alone is not enough.

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { utf8 } from "../../node/lib/bytes.ts";
import { leaseId } from "../../node/lib/ids.ts";
import { type Random, SeededRandom } from "../../node/lib/random.ts";
import {
  addUser,
  compact,
  del,
  grant,
  put,
  type Step,
  txn,
  writeMember,
} from "../../node/tools/salvage/testing/member-files.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { CompareResult, CompareTarget } from "../../node/wire/rpc.ts";
import { filesIn, storeFile } from "./fixture.ts";
import { checkMoreDamage, recover, unreportedKeys, wrongKeys } from "./verdict.ts";

const [blockBytes, keyCount, flushCount] = [4096, 300, 24];

/** Returns a file whose blocks were read in ascending order, while its content went through these versions. */
export function tornCopy(versions: readonly Buffer[], random: Random): Buffer {
  const copy = Buffer.from(versions.at(-1) as Buffer);
  const ends = versions
    .slice(1)
    .map((_, i) => (i === 0 && random.below(2) === 0 ? 4 : random.below(copy.length / blockBytes)));
  let start = 0;
  for (const [i, end] of ends.sort((a, b) => a - b).entries()) {
    const version = versions[i] as Buffer;
    // A read at the end of the file would have ended the copy.
    start += version.copy(
      copy,
      start,
      Math.min(start, version.length),
      Math.min(end * blockBytes, version.length),
    );
  }
  return copy;
}

/** Draws a history, and salvages `count` copies of it. Returns an outcome for each, and throws if a salvage does wrong. */
export async function sweepCopies(scratch: string, seed: number, count: number): Promise<string[]> {
  const random = new SeededRandom(seed);
  const keyOf = (n: number) => `/key/${n}`;
  const restored: Step[] = [
    addUser("app"),
    ...Array.from({ length: keyCount }, (_, n) => put(keyOf(n), `first-${n}`.padEnd(200, "."))),
  ];
  const steps: Step[] = [...restored, "flush"];
  for (let flush = 1; flush <= flushCount; flush++) {
    for (let i = random.below(6); i >= 0; i--) {
      const [key, value] = [
        keyOf(random.below(keyCount + 20)),
        `${flush}-${i}`.padEnd(random.below(20) === 0 ? 9000 : 200, "."),
      ];
      const exists = { key: utf8(key), target: CompareTarget.VERSION, result: CompareResult.GREATER };
      const compare = codecs.Compare.create({ ...exists, targetUnion: { case: "version", value: 0 } });
      steps.push([put(key, value), txn([put(key, value)], [compare]), del(key)][random.below(3)] as Step);
    }
    const id = BigInt(flush);
    if (flush % 3 === 0) steps.push(grant(id), put(keyOf(random.below(keyCount)), `leased-${flush}`, id));
    if (flush % 6 === 1) steps.push({ leaseRevoke: { ID: leaseId(id - 4n) } });
    if (flush % 8 === 0) steps.push(compact(keyCount + flush));
    steps.push("flush");
  }
  const versions: { store: Buffer; wal: Buffer; contents: typeof member.contents }[] = [];
  const dir = join(scratch, `live-${seed}`);
  const member = await writeMember(dir, steps, restored.length + 1, ({ store, wal, contents }) =>
    versions.push({ store: readFileSync(store), wal: readFileSync(wal), contents }),
  );
  const [base, walPath, dataDir] = [
    filesIn(member.from),
    member.wal.slice(member.from.length + 1),
    join(dir, "copy"),
  ];
  const outcomes: string[] = [];
  for (let i = 0; i < count; i++) {
    const first = random.below(versions.length - 1);
    const during = versions.slice(first, first + 2 + random.below(8));
    // The WAL is copied after the store, so it has every entry that any block has.
    const { wal, contents } = during.at(-1) as (typeof versions)[number];
    const files = new Map(base).set(walPath, wal).set(
      storeFile,
      tornCopy(
        during.map(({ store }) => store),
        random,
      ),
    );
    try {
      const result = await recover(dataDir, files);
      assert.deepEqual(unreportedKeys(contents.keys, result), [], "wrong keys are not reported");
      if (!result.listed.some(({ kind }) => kind === "lease" || kind === "auth") && result.position.index > 0)
        assert.deepEqual(result.others, contents.others, "wrong leases or users are not reported");
      const wrongCount = wrongKeys(contents.keys, result.keys).length;
      await checkMoreDamage(
        { dataDir, files, storePath: storeFile },
        { expected: contents.keys, keys: result.keys },
        new SeededRandom(i),
      );
      const outcome =
        wrongCount > 0
          ? "reports wrong keys"
          : result.listed.length > 0
            ? "returns all keys, with a report"
            : "is exact";
      outcomes.push(
        `torn copy: the salvage ${outcome}${result.others[0] === "auth true" ? ", and enables authentication" : ""}`,
      );
    } catch (cause) {
      throw new Error(`copy ${i} of seed ${seed}: ${(cause as Error).message}`, { cause });
    }
  }
  rmSync(dir, { recursive: true });
  return outcomes;
}
