import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { type Member, start, startMember } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";

/** Failpoints on the main thread, in the WAL and on the store thread. */
const points = ["raftBeforeLeaderSend", "beforeWritebackBuf", "raftAfterSave", "beforeCommit"] as const;
const readyTimeoutMs = 90_000;

test("a failpoint panic on any thread kills the process immediately, and no acknowledged put is lost", async () => {
  const { client: port } = await freePorts();
  const url = `http://127.0.0.1:${port}`;
  const env = { GOFAIL_HTTP: `127.0.0.1:${port}` };
  let member = await start({ kind: "etcdlike", env, readyTimeoutMs });
  const { dataDir, ports } = member;
  const started = [member];
  for (const [i, point] of points.entries()) {
    await call(member, "put", { key: "key", value: String(i) });
    assert.equal((await fetch(`${url}/${point}`, { method: "PUT", body: "panic" })).status, 204);
    // The put triggers the failpoint, unless something else already has.
    call(member, "put", { key: "other" }).catch(() => {});
    assert.equal(await member.exited, null, point);
    assert.match(
      await readFile(member.logFile, "utf8"),
      new RegExp(`^panic: failpoint panic: ${point}$`, "m"),
    );
    member = await start({ kind: "etcdlike", env, ports, dataDir, readyTimeoutMs });
    started.push(member);
    const { kvs } = (await call(member, "range", { key: "key" })) as { kvs: readonly { value: string }[] };
    assert.equal(atob(kvs[0]?.value ?? ""), String(i), point);
  }
  for (const one of started.reverse()) await one.stop();
});

test("a member whose WAL hangs in a sync is live, but neither healthy nor ready", async (t) => {
  const { client: port } = await freePorts();
  const point = `http://127.0.0.1:${port}/walBeforeSync`;
  const member = await startMember(t, {
    kind: "etcdlike",
    env: { GOFAIL_HTTP: `127.0.0.1:${port}` },
    readyTimeoutMs,
  });
  const statuses = () =>
    Promise.all(
      ["livez", "health", "readyz"].map(async (path) => (await fetch(`${member.clientUrl}/${path}`)).status),
    );
  assert.deepEqual(await statuses(), [200, 200, 200]);
  await fetch(point, { method: "PUT", body: 'sleep("10m")' });
  await assert.rejects(call(member, "put", { key: "key", value: "value" }));
  assert.deepEqual(await statuses(), [200, 503, 503]);
});

async function call(
  member: Member,
  method: string,
  texts: Readonly<Record<string, string>>,
): Promise<unknown> {
  const request = Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, btoa(text)]));
  const response = await fetch(`${member.clientUrl}/v3/kv/${method}`, {
    method: "POST",
    body: JSON.stringify(request),
  });
  assert.equal(response.status, 200);
  return response.json();
}
