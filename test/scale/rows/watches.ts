// Watches on 100 connections, of which 10 stop reading for a while. Every watch must get every event, and the slow
// connections must not delay the others.
import { succeed } from "../../e2e/support/kv.ts";
import { expect, type Row } from "../row-run.ts";
import { WatchLoad } from "../watch-load.ts";

const connections = 100;
const slowCount = 10;
const puts = 10;
const value = "x".repeat(1_000);

export const watches: Row = {
  name: "watches",
  unit: "watches of one key",
  size: 100_000,
  async run(rowRun) {
    const subject = await rowRun.start();
    const { client, member } = subject;
    const each = Math.ceil(rowRun.size / connections);
    const watches = Array.from({ length: each }, () => ({ key: "watched" }));
    const loads = await rowRun.measure("create", subject, async () => {
      const created = Array.from({ length: connections }, () => new WatchLoad(member.endpoint, watches));
      await Promise.all(created.map((load) => load.allCreated(each)));
      return created;
    });
    const [slow, quick] = [loads.slice(0, slowCount), loads.slice(slowCount)];
    for (const load of slow) load.pause();
    await rowRun.measure(`${puts} events of 1 kB to each that reads`, subject, async () => {
      for (let i = 0; i < puts; i++) await succeed(client, "Put", { key: "watched", value });
      await Promise.all(quick.map((load) => load.received(puts * each)));
    });
    for (const load of slow) load.resume();
    await rowRun.measure("the same to those that were slow", subject, () =>
      Promise.all(slow.map((load) => load.received(puts * each))),
    );
    expect(
      loads.every((load) => load.events === puts * each),
      "each watch has each event once",
    );
    for (const load of loads) load.close();
  },
};
