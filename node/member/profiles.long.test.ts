import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { decide } from "../config/command-line.ts";
import { silentLogger } from "../lib/log.ts";
import { freePort, scratchDir } from "../lib/testing/scratch.ts";
import { startMember } from "./start-member.ts";

test("serves profiles that go tool pprof can read, and only on the client port", async (t) => {
  const dir = scratchDir(t);
  const [client, metrics] = [await freePort(), await freePort()];
  const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
  const decision = decide({
    argv: [
      "--enable-pprof",
      `--data-dir=${dir}/data`,
      `--listen-client-urls=${urlOf(client)}`,
      `--advertise-client-urls=${urlOf(client)}`,
      `--listen-metrics-urls=${urlOf(metrics)}`,
      `--listen-peer-urls=unix://${dir}/peer`,
    ],
    environment: {},
    readFile: () => assert.fail("there is no file"),
  });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  const fail = (error: unknown): never => assert.fail(String(error));
  const member = await startMember({
    config: decision.config,
    log: silentLogger,
    onFatal: fail,
    onUnexpected: fail,
  });
  t.after(() => member.stop());
  const get = (path: string, port = client): Promise<Response> => fetch(`${urlOf(port)}/debug/pprof/${path}`);
  // These requests come first, because Go may take minutes to build pprof, and the idle connection closes meanwhile.
  assert.match(await (await get("")).text(), /go tool pprof/);
  assert.equal((await get("goroutine")).status, 404);
  assert.equal((await get("profile?seconds=1e9")).status, 400);
  assert.equal((await get("", metrics)).status, 404);
  // The load leaves most of the time to the member, which runs on the same thread.
  const work = setInterval(() => execBusy(10), 50);
  t.after(() => clearInterval(work));
  const responses = { profile: await get("profile?seconds=1"), heap: await get("heap?gc=1") };
  for (const [name, response] of Object.entries(responses)) {
    assert.equal(response.headers.get("content-disposition"), `attachment; filename="${name}"`);
    const file = join(dir, name);
    writeFileSync(file, Buffer.from(await response.arrayBuffer()));
    const content = gunzipSync(readFileSync(file)).toString("latin1");
    assert.match(content, name === "heap" ? /inuse_space/ : /nanoseconds/);
    // Without Go, only the string checks above apply.
    const pprof = spawnSync("go", ["tool", "pprof", "-top", file], { encoding: "utf8" });
    if (pprof.error === undefined) assert.match(pprof.stdout, name === "heap" ? /flat%/ : /execBusy/);
  }
});

function execBusy(ms: number): void {
  const end = performance.now() + ms;
  while (performance.now() < end);
}
