// One key with many versions: writing them, reading the first version, watching from there, and compacting.
import { h2load } from "../../bench/load.ts";
import type { Message } from "../../conformance/messages.ts";
import { revisionOf, succeed } from "../../e2e/support/kv.ts";
import { expect, type Row } from "../row-run.ts";
import { WatchLoad } from "../watch-load.ts";

const key = "counter";
const reads = 100;

export const versions: Row = {
  name: "versions",
  unit: "versions of one key",
  size: 1_000_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { client, member } = subject;
    const call = {
      path: "/etcdserverpb.KV/Put",
      type: "PutRequest",
      request: { key, value: "v".repeat(100) },
    };
    const first = revisionOf(await succeed(client, "Put", call.request));
    await rowRun.measure("write", subject, () =>
      h2load(member, call, rowRun.size - 1, { connections: 10, streams: 10 }),
    );
    const versionAt = async (revision: number) => {
      const { kvs } = await succeed(client, "Range", { key, revision });
      return Number((kvs as readonly Message[] | undefined)?.[0]?.["version"]);
    };
    expect((await versionAt(0)) === rowRun.size, `the key has ${rowRun.size} versions`);
    await rowRun.measure(`read the first one, ${reads} times`, subject, async () => {
      for (let i = 0; i < reads; i++) expect((await versionAt(first)) === 1, "the first version is read");
    });
    await rowRun.measure("watch all of them", subject, async () => {
      const watch = new WatchLoad(member.endpoint, [{ key, start_revision: first }]);
      await watch.received(rowRun.size);
      watch.close();
    });
    await rowRun.measure("compact all but the last", subject, () =>
      succeed(client, "Compact", { revision: first + rowRun.size - 1, physical: true }),
    );
    expect((await versionAt(0)) === rowRun.size, "the last version is left");
  },
};
