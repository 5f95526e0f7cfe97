// No secret appears in the log, the exit message, `/debug/vars` or pprof, whether or not the member starts.

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { startMember } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { runCommand } from "../support/command.ts";

const pem = "-----BEGIN PRIVATE KEY-----\nMIG/hunter2\n-----END PRIVATE KEY-----\n";

test("a running member shows its command line without secrets, in the same form everywhere", async (t) => {
  const flags = [
    ...["--enable-pprof", "--discovery-password", "hunter2", `--client-key-file=${pem}`],
    ...["--client-cert-file=hunter2", "--cors=https://me:hunter2@example.com"],
  ];
  const env = { ETCD_DISCOVERY_KEY: btoa(pem), ETCD_EXTRA: pem };
  const member = await startMember(t, { kind: "etcdlike", flags, env });
  const get = async (path: string) => (await fetch(`${member.clientUrl}/debug/${path}`)).text();
  const log = await readFile(member.logFile, "utf8");
  const { args } = JSON.parse(/^.*"Running: ".*$/m.exec(log)?.[0] ?? "{}");
  assert.deepEqual(JSON.parse(await get("vars")).cmdline, args);
  assert.deepEqual((await get("pprof/cmdline")).split("\0"), args);
  assert.ok(args.includes("--client-key-file=<redacted>"));
  assert.doesNotMatch(log, /hunter2|LS0t/);
});

test("a member that fails on a secret in place of a path names the setting, and not the secret", async (t) => {
  const dir = scratchDir(t);
  const url = `http://127.0.0.1:${await freePort()}`;
  const section = { "cert-file": "hunter2", "key-file": pem };
  const settings = {
    "data-dir": `${dir}/data`,
    "listen-peer-urls": url,
    "client-transport-security": section,
  };
  await writeFile(`${dir}/etcd.yaml`, JSON.stringify(settings));
  const usual = [`--data-dir=${dir}/data`, `--listen-peer-urls=${url}`];
  for (const [flags, env, expected] of [
    [[`--config-file=${dir}/etcd.yaml`], {}, /--cert-file: <redacted> does not exist/],
    [usual, { ETCD_CERT_FILE: pem, ETCD_KEY_FILE: pem }, /--cert-file: <redacted> does not exist/],
    [[...usual, "--auth-token=jwt,sign-method=HS256,priv-key=hunter2"], {}, /priv-key does not exist/],
    [[...usual, "--key-file", ...pem.split(/\s/)], {}, /is not a valid flag/],
    [["--initial-cluster=a=http://me:hunter2,x@a:1"], {}, /must not contain a login/],
  ] as const) {
    const { code, stdout, stderr } = await runCommand(flags, { env });
    assert.equal(code, 1);
    assert.match(stderr, expected);
    assert.doesNotMatch(stdout + stderr, /hunter2/);
  }
});
