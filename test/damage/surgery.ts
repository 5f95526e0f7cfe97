// Repairs a damaged `db` with `bbolt surgery`, for comparison. It gets the help that an expert would work out: it is told
// the damaged page, and the best of several repairs counts, each with the WAL and as a restore of the `db` alone.

import { copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { tool } from "../tools/etcdctl.ts";
import { dbFile, keysOf, pageOf, type Release, startEtcd } from "./etcd-fixture.ts";
import type { Files } from "./fixture.ts";
import { type Keys, writeFiles, wrongKeys } from "./verdict.ts";

const pageBytes = 4096;
const leafFlag = 2;

/** Returns the keys of the best etcd that starts after a repair, or undefined if none starts. */
export async function keysAfterSurgery(
  {
    scratch,
    release,
    expected,
  }: { readonly scratch: string; readonly release: Release; readonly expected: Keys },
  { intact, files, offset }: { readonly intact: Buffer; readonly files: Files; readonly offset: number },
): Promise<Keys | undefined> {
  const [dataDir, restored, output] = [
    join(scratch, "surgery"),
    join(scratch, "surgery-restored"),
    join(scratch, "surgery.db"),
  ];
  const db = join(dataDir, dbFile);
  const pages = Array.from({ length: intact.length / pageBytes }, (_, i) => i).filter(
    (i) => intact.readUInt32LE(i * pageBytes) === i,
  );
  const page = pageOf(intact, offset);
  const donor = pages.find(
    (i) => i !== page && intact[i * pageBytes + 8] === leafFlag && intact[i * pageBytes + 12] === 0,
  );
  // `clear-page` reads the page's header, so a page without one gets another's first.
  const clear = [`copy-page --from-page=${donor} --to-page=${page}`, `clear-page --pageId=${page}`];
  let best: Keys | undefined;
  const usesOfWal = [...files.keys()].some((path) => path.endsWith(".wal")) ? [true, false] : [false];
  const repairs = usesOfWal.flatMap((hasWal) =>
    [[], ["revert-meta-page"], clear].map((steps) => ({ hasWal, steps })),
  );
  for (const { hasWal, steps } of repairs) {
    writeFiles(dataDir, files);
    rmSync(restored, { recursive: true, force: true });
    // Any failure of a tool or of etcd only means that this repair does not work.
    const keys = await (async () => {
      for (const step of steps) {
        rmSync(output, { force: true });
        await tool("bbolt", "surgery", ...step.split(" "), db, `--output=${output}`);
        copyFileSync(output, db);
      }
      if (!hasWal)
        await tool("etcdutl", "snapshot", "restore", db, "--skip-hash-check", `--data-dir=${restored}`);
      const etcd = await startEtcd(release, hasWal ? dataDir : restored);
      return keysOf(etcd).finally(() => etcd.kill().then(etcd.stop));
    })().catch(() => undefined);
    if (
      keys !== undefined &&
      (best === undefined || wrongKeys(expected, keys).length < wrongKeys(expected, best).length)
    )
      best = keys;
    if (best !== undefined && wrongKeys(expected, best).length === 0) break;
  }
  return best;
}
