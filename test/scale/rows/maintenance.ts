// Online maintenance of a whole store: hashing, compacting half of it, defragmenting, and saving a snapshot.
import { join } from "node:path";
import { revisionOf, succeed } from "../../e2e/support/kv.ts";
import { fill } from "../bulk.ts";
import { expect, type Row } from "../row-run.ts";
import { saveSnapshot } from "../snapshot.ts";

export const maintenance: Row = {
  name: "maintenance",
  unit: "keys of 1 kB, each written twice",
  size: 1_000_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { client, member } = subject;
    const bulk = { prefix: "k", count: rowRun.size, valueBytes: 1_000 };
    await fill(member, bulk);
    const revision = revisionOf(await succeed(client, "Range", { key: "none" }));
    await fill(member, bulk);
    await rowRun.measure("hash", subject, () => succeed(client, "HashKV", {}));
    await rowRun.measure("compact half", subject, () =>
      succeed(client, "Compact", { revision: revision + 1, physical: true }),
    );
    await rowRun.measure("defragment", subject, () => succeed(client, "Defragment", {}));
    const file = join(await rowRun.dir(), "snapshot");
    await rowRun.measure("snapshot", subject, () => saveSnapshot(member, file));
    const { count } = await succeed(client, "Range", { key: "k", range_end: "l", count_only: true });
    expect(Number(count) === rowRun.size, `${rowRun.size} keys are left, not ${count}`);
  },
};
