// Compares `etcdlike put`, `get`, `del` and `watch` with etcdctl, which is the reference for their output.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { type TestContext, test } from "node:test";
import { findCommand } from "../../node/common/cli/program.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { program } from "../../node/tools/commands.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { Cluster } from "../tools/cluster.ts";
import { etcdctl, etcdctlCommand, etcdctlLines, tool } from "../tools/etcdctl.ts";
import { type Member, startMember } from "../tools/member.ts";
import { binPath, Running } from "./support/command.ts";

const flagsOf = ({ endpoint }: Member) => [`--endpoints=${endpoint}`, "--command-timeout=30s"];
const ours = (member: Member, line: string) => runInProcess([...flagsOf(member), ...line.split(" ")]);

function background(t: TestContext, command: readonly [string, ...string[]]): Running {
  const running = new Running(command);
  t.after(() => running.child.kill());
  return running;
}

test("put, get and del print the same as etcdctl does with etcd", async (t) => {
  const lines = [
    ...["put a/1 one", "put a/2 two -w json", "put a/1 größer --prev-kv", "put a/2 2 --prev-kv -w json"],
    ...["put b ", "put c 3 --prev-kv", "put -- -k -v", "put member help", "put z <&>", "get a/1", "get none"],
    ...["get none -w json", "get b -w json", "get a/ --prefix", "get  --prefix -w json", "get a/2 c"],
    ...[
      "get b --from-key",
      "get a/1 --rev 2",
      "get a --prefix --limit 1 -w json",
      "get a --prefix --keys-only",
    ],
    ...[
      "put a/3 0",
      "put a/3 --ignore-value --prev-kv",
      "put a/3 1 --lease 0 --hex --prev-kv",
      "get a/ --prefix --hex",
    ],
    ...["create", "KEY", "modify", "value", "version"].flatMap((field) =>
      ["", " --order descend", " --order ASCEND --limit 2"].map(
        (order) => `get a --from-key --sort-by ${field}${order}`,
      ),
    ),
    ...[
      "get a --prefix --order descend",
      "get a --prefix --count-only -w fields",
      "get a --count-only -w fields --hex",
      "get a/1 --consistency s",
    ],
    ...["min-create", "max-create", "min-mod", "max-mod"].map((bound) => `get a --from-key --${bound}-rev 5`),
    ...["get a --prefix --print-value-only", "del none", "del none -w json", "del a/ --prefix --prev-kv"],
    ...["del b d --range --prev-kv -w json", "del n --from-key", "del  --prefix", "get  --from-key"],
  ];
  const etcd = await startMember(t, { kind: "etcd" });
  const expected: string[] = [];
  for (const line of lines) expected.push(await etcdctl(etcd, ...line.split(" ")));
  await etcd.kill();
  // The same ports give the same member and cluster IDs.
  const member = await startMember(t, { kind: "etcdlike", ports: etcd.ports });
  for (const [i, line] of lines.entries())
    assert.deepEqual(await ours(member, line), { exitCode: 0, stdout: expected[i], stderr: "" }, line);
  await ours(member, "put a 1");
  assert.equal((await ours(member, "get a --count-only")).stdout, "1\n");
  assert.match((await ours(member, "get a --max-recv-bytes 10")).stderr, /larger than max/);
  assert.match((await ours(member, "put a 0123456789 --max-request-bytes 10")).stderr, /larger than 10/);
  assert.match((await ours(member, "get a --rev 99")).stderr, /required revision is a future revision/);
});

test("put attaches a key to a lease, and keeps or drops the lease as etcdctl does", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const lease = (await etcdctl(member, "lease", "grant", "600")).split(" ")[1] ?? "";
  const hasKey = async () =>
    (await etcdctl(member, "lease", "timetolive", lease, "--keys")).includes("keys([k])");
  for (const [flags, isAttached] of [
    [`--lease ${lease}`, true],
    ["--ignore-lease", true],
    ["--lease 0", false],
  ] as const) {
    assert.equal((await ours(member, `put k v ${flags}`)).stdout, "OK\n");
    assert.equal(await hasKey(), isAttached, flags);
  }
  assert.match((await ours(member, "put k v --lease 7fffffffffffffff")).stderr, /requested lease not found/);
});

test("a serializable get needs no quorum, also with several endpoints", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const [survivor, lost] = cluster.processes as [Member, Member];
  await etcdctl(survivor, "put", "k", "v");
  await lost.kill();
  assert.equal((await ours(survivor, `get k --consistency s --endpoints ${lost.endpoint}`)).stdout, "k\nv\n");
});

test("an argument that is not UTF-8 is rejected, and one that looks like a flag is stored after --", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const script = `exec "$@" put k "$(printf 'caf\\351')"`;
  const { status, stderr } = spawnSync("sh", [
    "-c",
    script,
    "-",
    process.execPath,
    binPath,
    ...flagsOf(member),
  ]);
  assert.match(String(stderr), /the argument "caf\ufffd" must be UTF-8/);
  assert.deepEqual([status, await etcdctl(member, "get", "k")], [2, ""]);
  for (const value of ["- host: a", "-h", "--help", "-5", "--", "help", "\ufeffa\r\n"]) {
    await runInProcess([...flagsOf(member), "put", "--", "k", value]);
    assert.equal(await etcdctl(member, "get", "k"), `k\n${value}\n`);
  }
});

test("every flag of etcdctl's put, get, del and watch is known, and every global flag has its variable", async () => {
  for (const name of ["put", "get", "del", "watch"]) {
    const [own = "", global = ""] = (await tool("etcdctl", name, "--help")).split("GLOBAL OPTIONS:");
    const flags = (await findCommand(program, [name]))?.flags ?? {};
    const listed = (text: string) => [...text.matchAll(/^ +(?:-(\w), )?--([\w-]+)/gm)];
    assert.ok(listed(own).length > 3 && listed(global).length > 15);
    for (const [, short, flag = ""] of listed(own + global))
      assert.deepEqual([flag, flag in flags, flags[flag]?.short], [flag, true, short]);
    for (const [, , flag = ""] of listed(global))
      assert.equal(flags[flag]?.variable, `ETCDCTL_${flag.toUpperCase().replaceAll("-", "_")}`);
  }
});

test("a binary value passes unchanged through pipes, and is escaped on a terminal", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const command = [binPath, ...flagsOf(member)];
  const input = Buffer.from(Array.from({ length: 200_000 }, (_, i) => i % 256));
  assert.equal(String(execFileSync(process.execPath, [...command, "put", "k"], { input })), "OK\n");
  const empty = spawnSync(process.execPath, [...command, "put", "k"], { input: "", encoding: "utf8" });
  assert.match(empty.stderr, /put needs a value/);
  for (const [client = "", ...args] of [[process.execPath, ...command], await etcdctlCommand(member)]) {
    const output = execFileSync(client, [...args, "get", "k", "--print-value-only"]);
    assert.ok(output.equals(Buffer.concat([input, Buffer.from("\n")])), client);
  }
  await etcdctl(member, "put", "k", "\x1b[2J");
  const get = [process.execPath, ...command, "get", "k"].map((word) => `'${word}'`).join(" ");
  assert.equal(String(execFileSync("script", ["-qec", get, "/dev/null"])), "k\r\n\\u001b[2J\r\n");
  assert.throws(() => execFileSync("sh", ["-c", `${get} >/dev/full`], { stdio: "pipe" }), /no space left/);
});

for (const kind of ["etcd", "etcdlike"] as const) {
  test(`watch prints the same as etcdctl, and reports a cancellation by ${kind}`, async (t) => {
    const member = await startMember(t, { kind });
    const lease = (await etcdctl(member, "lease", "grant", "600")).split(" ")[1];
    await etcdctlLines(member, ["put a1 1", `put a1 2 --lease ${lease}`, "put b 3", "del a1", "put a2 end"]);
    for (const [line, end] of [
      ["watch a --prefix --rev 2", "end\n"],
      ["watch a c --rev 3 --prev-kv", "end\n"],
      ["watch a --prefix --rev 2 --prev-kv -w json", "}\n"],
    ] as const) {
      const actual = background(t, [process.execPath, binPath, ...flagsOf(member), ...line.split(" ")]);
      const expected = background(t, await etcdctlCommand(member, ...line.split(" ")));
      await Promise.all([actual.printed(end), expected.printed(end)]);
      assert.equal(actual.stdout, expected.stdout, line);
    }
    await etcdctl(member, "compact", "4");
    assert.deepEqual(await ours(member, "watch a --rev 2"), {
      exitCode: 1,
      stdout: "",
      stderr: "Error: the watch was canceled: revisions before 4 have been compacted\n",
    });
    await etcdctlLines(member, [
      "user add root:r",
      "user add app:p",
      "role add app",
      "user grant-role app app",
    ]);
    await etcdctlLines(member, ["role grant-permission app read b", "auth enable"]);
    assert.match((await ours(member, "watch a --user app:p")).stderr, /canceled: .*permission denied/);
    assert.equal((await ours(member, `get b --user app:p --endpoints ${member.endpoint}`)).stdout, "b\n3\n");
  });
}

test("watch prints each event once across restarts, and exits when its reader has gone", async (t) => {
  const options = { kind: "etcdlike", dataDir: scratchDir(t) } as const;
  let member = await startMember(t, options);
  const { ports } = member;
  const watch = background(t, [process.execPath, binPath, ...flagsOf(member), "watch", "k"]);
  const metrics = async () => (await fetch(`${member.clientUrl}/metrics`)).text();
  await eventually("the watch exists", async () =>
    /^etcd_debugging_mvcc_watcher_total 1$/m.test(await metrics()),
  );
  for (const how of ["stop", "kill"] as const) {
    await member[how]();
    // The watch does not know these ports, so it misses the write. The put skips the stopped endpoint.
    const hidden = await startMember(t, options);
    assert.equal((await ours(member, `put k after-${how} --endpoints ${hidden.endpoint}`)).stdout, "OK\n");
    await hidden.stop();
    member = await startMember(t, { ...options, ports });
    await watch.printed(`after-${how}\n`);
  }
  assert.equal(watch.stdout, "PUT\nk\nafter-stop\nPUT\nk\nafter-kill\n");
  assert.match(watch.stderr, /^(Warning: .*; reconnecting\n){2}$/);
  watch.child.stdout.destroy();
  await etcdctl(member, "put", "k", "unread");
  assert.equal((await watch.finished).code, 141);
  await member.stop();
});

test("each of etcdctl's other commands gets one line that names the alternative", async () => {
  const listed = /COMMANDS:\n(.*?)\n\n/s.exec(await tool("etcdctl", "--help"))?.[1] ?? "";
  const names = listed.split("\n").map(
    (line) =>
      line
        .trim()
        .split(/\t| {2}/)[0]
        ?.trim() ?? "",
  );
  const others = names.filter((name) => !/^(put|get|del|watch|help|version|completion)$/.test(name));
  assert.ok(others.includes("member list") && others.includes("snapshot save"), listed);
  for (const line of others.flatMap((name) => [`${name} --endpoints x`, `--endpoints x -w table ${name}`])) {
    const { exitCode, stderr } = await runInProcess(line.split(" "));
    assert.match(stderr, /^Error: .*(etcd\/releases|"etcdlike snapshot upload .*)\n$/, line);
    assert.equal(exitCode, 1);
  }
});
