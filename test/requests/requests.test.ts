// A seeded sample of the generated requests, against etcdlike only. The suite `requests` sends all of them, and
// compares the responses with etcd's.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { Cluster } from "../tools/cluster.ts";
import { start } from "../tools/member.ts";
import { sendRequests, serverFlags } from "./run.ts";
import { Subject } from "./subject.ts";

test("a member responds to generated requests for every RPC, and restarts with the same data", async (t) => {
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

test("extreme values in tokens and headers fail at most their own request", async (t) => {
  const keyFile = join(scratchDir(t), "key");
  writeFileSync(keyFile, "made-up key");
  const flags = [...serverFlags, `--auth-token=jwt,sign-method=HS256,priv-key=${keyFile}`];
  const member = await start({ kind: "etcdlike", flags });
  t.after(() => member.stop());
  const subject = new Subject(member.endpoint);
  t.after(() => subject.close());
  await subject.enableAuth();

  const tokenOf = (claims: string): string => {
    const text = ['{"alg":"HS256"}', claims].map((part) => Buffer.from(part).toString("base64url")).join(".");
    return `${text}.${createHmac("sha256", "made-up key").update(text).digest("base64url")}`;
  };
  const extremes = ["0", "-1", "0.5", "9007199254740993", "1e19", "1e999", "null", '""', '"\\udc80"', "[]"];
  const tokens = ["username", "revision", "exp", "nbf"].flatMap((claim) =>
    extremes.map((value) => tokenOf(`{"username":"root","revision":100,"${claim}":${value}}`)),
  );
  const timeouts = ["0n", "1n", "99999999H", "-1S", `${"9".repeat(400)}S`, "1"];
  const headers = [
    ...[...tokens, "", ".", "..", "a.1", "Bearer ", "\xff"].map((authorization) => ({ authorization })),
    ...timeouts.map((timeout) => ({ authorization: tokens[10] ?? "", "grpc-timeout": timeout })),
    ...["hasleader", "client-api-version", "token"].map((name) => ({ [`grpc-metadata-${name}`]: '"\xff' })),
    { origin: "\xff" },
  ];
  for (const fields of headers) {
    for (const path of ["kv/put", "kv/range", "lease/grant", "auth/user/list", "lock/unlock"]) {
      const body = '{"key":"YQ==","TTL":600}';
      const response = await fetch(`${member.clientUrl}/v3/${path}`, {
        method: "POST",
        headers: fields,
        body,
      });
      assert.doesNotMatch(await response.text(), /"code":13/, `${path} with ${JSON.stringify(fields)}`);
    }
  }
  const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
  assert.match(metrics, /^etcdlike_server_internal_errors_total 0$/m);
});
