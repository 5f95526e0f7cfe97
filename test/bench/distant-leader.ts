// Kills the leader of three members again and again, and measures how long the member with the lowest priority leads. That
// member is 40 ms away from the others. It needs root.
//
//   npm run bench -- distant-leader [--kills N]
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import type { ClusterMember } from "../tools/cluster.ts";
import { isOutside, Network, runInside } from "../tools/network.ts";
import { contenderOf, startCluster } from "./contenders.ts";

const { values: args } = parseArgs({ options: { kills: { type: "string", default: "50" } } });
if (isOutside) await runInside({ namespaces: ["net"] });

const network = new Network();
const hosts = [await network.addLink(), await network.addLink(), await network.addLink({ roundTripMs: 80 })];
// A priority file would override the flag below.
const cluster = await startCluster(contenderOf("built"), { hosts, env: { ETCD_LEADER_PRIORITY_FILE: "" } });
const [near, far] = [cluster.members.slice(0, 2), cluster.member(2)];

async function post(member: ClusterMember, path: string, body: object = {}) {
  const url = `${must(member.process, "the member runs").clientUrl}/v3/${path}`;
  const response = await fetch(url, { method: "POST", body: JSON.stringify(body) });
  return (await response.json()) as { readonly header?: { member_id: string }; readonly leader?: string };
}

const idOf = async (member: ClusterMember) => (await post(member, "maintenance/status")).header?.member_id;
const start = (member: ClusterMember) => cluster.run(member, "existing", ["--leader-priority=1"]);

try {
  for (const member of near) {
    await cluster.end(member);
    await start(member);
  }
  const ids = await Promise.all(cluster.members.map(idOf));
  const leaderAt = async (member: ClusterMember) =>
    cluster.members[ids.indexOf((await post(member, "maintenance/status")).leader ?? "")];
  await eventually("a near member leads", async () => near.includes((await leaderAt(far)) ?? far), 120_000);
  const ledMs: number[] = [];
  for (let kill = 0; kill < Number(args.kills); kill++) {
    const killed = must(await leaderAt(far), "there is a leader");
    const survivor = must(
      near.find((one) => one !== killed),
      "two members are near",
    );
    assert.notEqual(killed, far);
    await cluster.kill(killed);
    let farSinceMs: number | undefined;
    await eventually(
      "the other near member leads",
      async () => {
        const leader = await leaderAt(survivor);
        if (leader === far) farSinceMs ??= performance.now();
        return leader === survivor;
      },
      120_000,
    );
    if (farSinceMs !== undefined) ledMs.push(performance.now() - farSinceMs);
    await start(killed);
    assert.ok((await post(killed, "kv/put", { key: "aw==" })).header);
    await sleep(200);
  }
  const longest = Math.max(0, ...ledMs).toFixed(0);
  console.log(
    `the distant member won ${ledMs.length} of ${args.kills} elections, and led for at most ${longest} ms`,
  );
} finally {
  await cluster.stop();
  network.stop();
}
exitProcess(0);
