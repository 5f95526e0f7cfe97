import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../lib/testing/scratch.ts";

/** Runs the health check with an etcdctl that prints its password. */
function checkWith(t: TestContext, passwordFile: Uint8Array) {
  const dir = scratchDir(t);
  writeFileSync(join(dir, "password"), passwordFile);
  writeFileSync(join(dir, "etcdctl"), '#!/bin/sh\nprintf %s "$ETCDCTL_PASSWORD"\n', { mode: 0o755 });
  symlinkSync(join(import.meta.dirname, "../bin.mjs"), join(dir, "etcdlike"));
  const env = { PATH: `${dir}:${process.env["PATH"]}`, ETCD_ROOT_PASSWORD_FILE: join(dir, "password") };
  return spawnSync("sh", [join(import.meta.dirname, "bitnami-healthcheck.sh")], { env, encoding: "utf8" });
}

test("the health check reads a password file in UTF-16 as the member does", (t) => {
  const { status, stdout } = checkWith(t, Buffer.from("\ufeff sésame \r\n\r\n", "utf16le"));
  assert.deepEqual([status, stdout], [0, " sésame "]);
});

test("the health check fails with the name of a password file that is not valid text", (t) => {
  const { status, stdout, stderr } = checkWith(t, Buffer.from("sésame", "latin1"));
  assert.deepEqual([status, stdout], [1, ""]);
  assert.match(stderr, /password: line 1: the bytes are not valid UTF-8/);
});
