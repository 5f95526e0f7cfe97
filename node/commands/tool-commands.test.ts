import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { silentLogger } from "../lib/log.ts";
import { scratchFolder } from "../lib/testing/scratch.ts";
import { buildVersion } from "../lib/version.ts";
import { runSnapshotCommand } from "./snapshot-command.ts";
import { runToolCommand } from "./tool-commands.ts";

test("the version is that of etcd and its API, then our own", async () => {
  const { stdout, exitCode } = await runToolCommand("version", []);
  assert.match(stdout, /^etcd version: 3\.6\.\d+\nAPI version: 3\.6\n/);
  assert.ok(stdout.endsWith(`etcdlike version: ${buildVersion}\n`));
  assert.equal(exitCode, 0);
  assert.equal((await runToolCommand("version", ["more"])).exitCode, 1);
});

test("bash completes commands, their flags and those of a member", async () => {
  const { stdout: script } = await runToolCommand("completion", ["bash"]);
  const complete = (...words: readonly string[]): string => {
    const typed = ["etcdlike", ...words].map((word) => `'${word}'`).join(" ");
    const call = `COMP_WORDS=(${typed}); COMP_CWORD=${words.length}; _etcdlike; echo "\${COMPREPLY[*]}"`;
    return execFileSync("bash", ["-c", `${script}\n${call}`], { encoding: "utf8" }).trim();
  };
  assert.equal(complete("sn"), "snapshot");
  assert.equal(complete("snapshot", "re"), "restore");
  assert.equal(complete("snapshot", "restore", "--skip"), "--skip-hash-check");
  assert.equal(complete("--listen-p"), "--listen-peer-urls");
  assert.equal(complete("completion", ""), "bash zsh fish powershell");
  assert.equal(complete("version", ""), "");
  for (const shell of ["zsh", "fish", "powershell"]) {
    assert.match((await runToolCommand("completion", [shell])).stdout, /--listen-peer-urls/);
  }
  assert.match((await runToolCommand("completion", ["sh"])).stderr, /invalid argument "sh"/);
});

test("who looks for etcd's file in a data directory of ours is told how to get one", async (t) => {
  const folder = scratchFolder(t);
  mkdirSync(join(folder, "member"));
  writeFileSync(join(folder, "member", "CURRENT"), "store-1\n");
  const path = join(folder, "member", "snap", "db");
  const advice = `etcdlike export-datadir --data-dir ${folder} --out NEW-DIR`;
  const answers = [
    await runToolCommand("hashkv", [path]),
    await runSnapshotCommand(["status", path], silentLogger),
    await runSnapshotCommand(["restore", path, "--skip-hash-check"], silentLogger),
  ];
  for (const { stderr, exitCode } of answers) {
    assert.ok(stderr.includes(advice), stderr);
    assert.equal(exitCode, 1);
  }
  assert.match((await runToolCommand("migrate", ["--data-dir", "d"])).stderr, /export-datadir/);
  assert.match((await runToolCommand("hashkv", [join(folder, "none")])).stderr, /no such file/);
});
