// Deletes many keys in one request, with one watcher for every 10 keys and one more for all keys.
import { deleteAll, fill, keyOf } from "../bulk.ts";
import { expect, type Row } from "../row-run.ts";
import { WatchLoad } from "../watch-load.ts";

const keysPerWatch = 10;
const watchesPerConnection = 1_000;
const all = { key: "d", range_end: "e" };

export const deletion: Row = {
  name: "deletion",
  unit: "watched keys deleted in one request",
  size: 100_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { client, member } = subject;
    await fill(member, { prefix: "d", count: rowRun.size, valueBytes: 256 });
    const watches = Array.from({ length: Math.ceil(rowRun.size / keysPerWatch) }, (_, i) => ({
      key: keyOf("d", i * keysPerWatch),
      range_end: keyOf("d", (i + 1) * keysPerWatch),
    }));
    const loads = [new WatchLoad(member.endpoint, [all])];
    const expected = [rowRun.size];
    for (let i = 0; i < watches.length; i += watchesPerConnection) {
      const some = watches.slice(i, i + watchesPerConnection);
      loads.push(new WatchLoad(member.endpoint, some));
      expected.push(Math.min(rowRun.size, (i + some.length) * keysPerWatch) - i * keysPerWatch);
      await loads.at(-1)?.allCreated(some.length);
    }
    await loads[0]?.allCreated(1);
    await rowRun.measure("delete, and notify all watchers", subject, async () => {
      await deleteAll(client, all);
      await Promise.all(loads.map((load, i) => load.received(expected[i] ?? 0)));
    });
    expect(
      loads.every((load, i) => load.events === expected[i]),
      "each watcher gets one event for each of its keys",
    );
    for (const load of loads) load.close();
  },
};
