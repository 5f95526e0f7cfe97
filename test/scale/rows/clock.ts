// Sets the clock back one hour. Leases must still expire after their TTL, not an hour later. etcd is excluded, because
// it reads the time from the kernel in a way that cannot be faked for one process.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { succeed } from "../../e2e/support/kv.ts";
import { debianTool } from "../../tools/debian.ts";
import { expect, type Row } from "../row-run.ts";

const shortSeconds = 5;
const longSeconds = 1_000;
const pollIntervalMs = 100;

export const clock: Row = {
  name: "clock",
  unit: "leases while the clock goes back an hour",
  size: 10_000,
  kinds: ["etcdlike"],
  async run(rowRun) {
    const offset = join(await rowRun.dir(), "offset");
    await writeFile(offset, "+0");
    const subject = await rowRun.start({
      env: {
        LD_PRELOAD: await debianTool("libfaketime"),
        FAKETIME_TIMESTAMP_FILE: offset,
        FAKETIME_NO_CACHE: "1",
        FAKETIME_DONT_FAKE_MONOTONIC: "1",
      },
    });
    const { client, member } = subject;
    const grant = async (first: number, TTL: number) => {
      for (let ID = first; ID < first + rowRun.size / 2; ID++)
        await succeed(client, "LeaseGrant", { ID, TTL });
    };
    await grant(1, longSeconds);
    await grant(rowRun.size + 1, shortSeconds);
    const memberTime = async () =>
      Date.parse((await fetch(`${member.clientUrl}/health`)).headers.get("date") ?? "");
    await writeFile(offset, "-3600");
    await rowRun.measure("the short leases expire", subject, async () => {
      while ((await countOf(client)) > Math.ceil(rowRun.size / 2)) await delay(pollIntervalMs);
    });
    expect((await memberTime()) < Date.now() - 3_000_000, "the member's clock went back");
    const { TTL, grantedTTL } = await succeed(client, "LeaseTimeToLive", { ID: 1 });
    expect(Number(TTL) > 0 && Number(TTL) <= Number(grantedTTL), `a long lease lives on, with ${TTL} s`);
    await succeed(client, "Put", { key: "after", value: "x", lease: 1 });
  },
};

async function countOf(client: Parameters<typeof succeed>[0]): Promise<number> {
  const { leases = [] } = await succeed(client, "LeaseLeases", {});
  return (leases as readonly unknown[]).length;
}
