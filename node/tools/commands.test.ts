import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { findCommand } from "../common/cli/program.ts";
import { silentLogger } from "../lib/log.ts";
import { scratchDir } from "../lib/testing/scratch.ts";
import { buildVersion } from "../lib/version.ts";
import { program, runTool } from "./commands.ts";
import { runInProcess } from "./testing/run.ts";

test("version prints the etcd, API and etcdlike versions", async () => {
  const { stdout, exitCode } = await runInProcess(["version"]);
  assert.match(stdout, /^etcd version: 3\.6\.\d+\nAPI version: 3\.6\n/);
  assert.ok(stdout.endsWith(`etcdlike version: ${buildVersion}\n`));
  assert.equal(exitCode, 0);
  assert.equal((await runInProcess(["version", "more"])).exitCode, 1);
});

test("the bash script completes commands, their flags and the member's flags", async () => {
  const { stdout: script } = await runInProcess(["completion", "bash"]);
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
    assert.match((await runInProcess(["completion", shell])).stdout, /--listen-peer-urls/);
  }
  assert.match((await runInProcess(["completion", "sh"])).stderr, /invalid argument "sh"/);
});

test("migrate suggests export-datadir, and hashkv names a missing file", async (t) => {
  const dir = scratchDir(t);
  assert.match((await runInProcess(["migrate", "--data-dir", "d"])).stderr, /export-datadir/);
  assert.match((await runInProcess(["hashkv", join(dir, "none")])).stderr, /no such file/);
});

const run = (line: string, environment = {}) => runInProcess(line.split(" "), { environment });

test("help lists every command, and the error for an unknown command suggests the closest match", async () => {
  const help = await run("help");
  for (const name of Object.keys(program.commands))
    assert.match(help.stdout, new RegExp(`^  ${name}  +[A-Z]`, "m"));
  assert.deepEqual(await run("help --listen-client-urls http://127.0.0.1:1"), {
    ...help,
    exitCode: 0,
    stderr: "",
  });
  assert.match((await run("--help")).stdout, /^ {2}archive run .*--listen-peer-urls/ms);
  assert.deepEqual(await run("help snapshot list"), await run("snapshot list -h"));
  assert.match((await run("archive")).stdout, /^Usage:\n {2}etcdlike archive COMMAND(?!.*snapshot list)/s);
  for (const [line, exitCode, message] of [
    [
      "consol --listen x",
      1,
      /^Error: unknown command "consol" for "etcdlike"; did you mean "console"\? .* undo, /,
    ],
    [
      "constructor",
      1,
      /unknown command "constructor" for "etcdlike"\. The commands are put, get, del, watch, status, demo, snapshot, archive, /,
    ],
    ["snapshot lst a", 1, /for "etcdlike snapshot"; did you mean "list"\? The commands are status, /],
    ["archive --wrong", 2, /unknown flag: --wrong/],
    ["usage --endpoint x", 2, /unknown flag: --endpoint; did you mean --endpoints\?/],
    ["undo --prefix --dry-run", 2, /flag needs an argument: --prefix PREFIX/],
  ] as const) {
    const result = await run(line);
    assert.deepEqual([result.exitCode, result.stdout], [exitCode, ""], line);
    assert.match(result.stderr, message);
  }
});

test("a command's flags may precede the command name, and values of server flags are not mistaken for commands", async () => {
  for (const [line, name] of [
    ["--write-out table snapshot status F", "snapshot status"],
    ["-wjson snapshot status F", "snapshot status"],
    ["snapshot -w=json status restore", "snapshot status"],
    ["--data-dir status snapshot --skip-hash-check restore F", "snapshot restore"],
    ["-w json hashkv F", "hashkv"],
    ["--data-dir defrag defrag", "defrag"],
  ] as const) {
    const found = await findCommand(program, line.split(" "));
    assert.deepEqual([found?.name, found?.unknownFlagsBefore], [name, []], line);
  }
  const terminal = { log: silentLogger, environment: {}, write: () => assert.fail() };
  for (const line of [
    "--name snapshot --data-dir defrag",
    "--name version",
    "--data-dir d member",
    "-- version",
  ])
    assert.equal(await runTool(line.split(" "), terminal), undefined, line);
});

test("a flag of another command is rejected before the command does anything", async (t) => {
  const path = join(scratchDir(t), "a.db");
  writeFileSync(path, "");
  const { exitCode, stderr } = await runInProcess(["snapshot", "delete", path, "--bump-revision", "5"]);
  assert.equal(exitCode, 2);
  assert.match(stderr, /unknown flag: --bump-revision/);
  assert.equal(existsSync(path), true);
});

test("a flag of etcdutl that has no effect causes only a warning", async (t) => {
  const path = join(scratchDir(t), "missing.db");
  const { stderr } = await runInProcess(["snapshot", "restore", path, "--initial-memory-map-size=1"]);
  assert.match(stderr, /^Warning: --initial-memory-map-size has no effect on "snapshot restore"\n/);
});

test("every command that connects to a cluster reads the same flags and variables", async (t) => {
  const dir = scratchDir(t);
  const silent = createServer((socket) => t.after(() => socket.destroy())).listen(0, "127.0.0.1");
  await once(silent, "listening");
  t.after(() => silent.close());
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const upload = `snapshot upload ${dir}/a.db`;
  const errorOf = async (line: string, environment = {}) => {
    const { exitCode, stdout, stderr } = await run(line, environment);
    assert.equal(exitCode, 1, stderr);
    return stdout + stderr;
  };
  for (const command of [
    upload,
    `archive run ${dir}`,
    "undo --prefix a --to-revision 1",
    "usage",
    "top",
    "put a 1",
    "get a",
    "del a",
    "watch a",
  ]) {
    const line = `${command} --endpoints ${address} --dial-timeout 10ms --command-timeout 20ms`;
    assert.match(await errorOf(`${line} --cacert none.crt`), /--cacert: none\.crt does not exist/);
    assert.match(await errorOf(line, { ETCDCTL_CACERT: "none.crt" }), /--cacert: none\.crt does not exist/);
    assert.match(
      await errorOf(`${line} --cert-file none.crt --key-file k`),
      /--cert-file: none\.crt does not exist/,
    );
    assert.match(
      await errorOf(`${line} --cert-file none.crt`),
      /--cert-file and --key-file must be set together/,
    );
    for (const variable of ["ETCDCTL_DISCOVERY_SRV", "ETCDCTL_AUTH_JWT_TOKEN"]) {
      const { exitCode, stdout, stderr } = await run(line, { [variable]: "a.test" });
      assert.notEqual(exitCode, 0);
      assert.match(stdout + stderr, new RegExp(`${variable} is not supported`));
    }
    // The archiver keeps retrying instead of timing out.
    if (!command.startsWith("archive"))
      assert.match(await errorOf(line), /failed: no response within 0\.03 s/);
  }
});

test("put, get, del and watch reject bad arguments before they connect", async () => {
  for (const [line, message] of [
    ["get", /get requires at least one argument, got none/],
    ["put a b c", /put takes at most 2 arguments, got "a" "b" "c"/],
    ["put a b -w table", /--write-out must be simple or json, not "table"/],
    ["get a --rev x", /--rev must be a whole number from 0 .*, not "x"/],
    ["get a --limit=-1", /--limit must be a whole number from 0 .*, not "-1"/],
    ["get a --print-value-only -w json", /needs --write-out=simple, not "json"/],
    ["del a b --prefix", /--prefix takes one key, got "a" and "b"/],
    ["del a --prefix --from-key", /exclude each other/],
    ["del a b", /from "a" up to "b"; pass --range/],
    ["put a -h", /-h and --help take no arguments; put "--" before/],
    ["put --help b", /-h and --help take no arguments/],
    ["put a -hh", /-h and --help take no arguments/],
    ["put a -host", /unknown flag: "-host"; put "--" before/],
    ["put a -5", /unknown flag: "-5"; put "--" before/],
    ["--wrong get a", /etcdlike get --help.*unknown flag: --wrong/s],
    ["del caf\ufffd", /the argument "caf\ufffd" must be UTF-8/],
    ["del -- caf\ufffd", /the argument "caf\ufffd" must be UTF-8/],
    ["get a --user a:secret\ufffd", /Error: --user must be UTF-8(?!.*secret)/],
    ["put a b --lease=", /--lease must be a hexadecimal lease ID, .* not ""/],
    ["put a b --lease 8000000000000000", /--lease must be a hexadecimal lease ID/],
    ["put a b --ignore-value", /--ignore-value takes no value, got "b"/],
    ["get a --sort-by size", /--sort-by must be KEY or VERSION or CREATE or MODIFY or VALUE, not "size"/],
    ["get a --order none", /--order must be ASCEND or DESCEND, not "none"/],
    ["get a --consistency x", /--consistency must be l or s, not "x"/],
    ["get a --count-only --keys-only", /exclude each other/],
    ["get a -w fields", /--write-out must be simple or json, not "fields"/],
    ["get a --stream", /--stream is not supported/],
    ["watch a -i", /--interactive is not supported/],
    ["watch a --progress-notify", /--progress-notify is not supported/],
    ["-d example.test del a", /--discovery-srv is not supported/],
    ["watch a -- ./reload", /cannot run a command for each event, got ".\/reload"/],
  ] as const) {
    const { exitCode, stdout, stderr } = await run(line, { ETCDCTL_ENDPOINTS: "invalid://" });
    assert.deepEqual([exitCode, stdout], [2, ""], line);
    assert.match(stderr, message);
  }
});

test("a variable of etcdctl is used, rejected, or named in a warning", async () => {
  const errorOf = async (line: string, variables: object) =>
    (await run(line, { ETCDCTL_ENDPOINTS: "invalid://", ...variables })).stderr;
  assert.match(
    await errorOf("watch a", { ETCDCTL_WATCH_RANGE_END: "b" }),
    /ETCDCTL_WATCH_RANGE_END is not supported/,
  );
  assert.match(await errorOf("get a", { ETCDCTL_USER: "a:\ufffd" }), /ETCDCTL_USER must be UTF-8/);
  for (const [line, variable, value] of [
    ["del a", "ETCDCTL_ENDPOINT", "other:2379"],
    ["del a", "ETCDCTL_API", "2"],
    ["usage", "ETCDCTL_WRITE_OUT", "json"],
  ] as const)
    assert.match(
      await errorOf(line, { [variable]: value }),
      new RegExp(`^Warning: ${variable} has no effect on "`),
    );
  assert.match(
    await errorOf("del a", { ETCDCTL_API: "3", ETCDCTL_DEBUG: "true" }),
    /^Error: invalid endpoint/,
  );
});
