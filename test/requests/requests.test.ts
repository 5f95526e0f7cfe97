// A seeded slice of the generated requests, against our member alone. `npm run test:requests` sends all of them, and
// compares the responses with etcd's.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../tools/cluster.ts";
import { sendRequests, serverFlags } from "./run.ts";
import { Subject } from "./subject.ts";

test("a member responds to generated requests of every RPC, and starts again with the same data", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcdlike"], flags: serverFlags });
  t.after(() => cluster.stop());
  const member = cluster.member(0);
  const connect = (): Subject => {
    const subject = new Subject(`127.0.0.1:${member.ports.client}`);
    t.after(() => subject.close());
    return subject;
  };
  const ours = connect();
  const problems: string[] = [];
  const count = await sendRequests({
    seed: 1,
    requestsMax: 2,
    ours,
    onProblem: (text) => problems.push(text),
  });
  assert.deepEqual(problems, []);
  assert.ok(count > 600, `${count} requests`);
  const hash = await ours.hashKv();

  await cluster.kill(member);
  await cluster.run(member, "new");
  const again = connect();
  await again.logIn();
  assert.equal(await again.hashKv(), hash);
});
