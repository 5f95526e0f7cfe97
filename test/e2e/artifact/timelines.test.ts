// Real members that are wiped, restored and replaced at the same addresses, so that all of them have the same cluster ID.

import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { type Member, type MemberKind, startMember } from "../../tools/member.ts";
import { startMinio } from "../../tools/minio.ts";
import { freePorts } from "../../tools/ports.ts";
import { startArchiver, statusWhen, stopArchiver } from "../archive/support.ts";
import { TestCluster } from "../support/clusters.ts";
import { runCommand } from "../support/command.ts";

async function run(...argv: readonly string[]) {
  const { stdout, stderr } = await runInProcess(argv);
  return JSON.parse(stdout || JSON.stringify({ error: stderr || undefined }));
}

/** A machine with a folder of backups, on which one member runs at a time. */
async function hostOf(t: TestContext, kind: MemberKind = "etcdlike") {
  const scratch = scratchDir(t);
  const bucket = join(scratch, "bucket");
  const ports = await freePorts();
  const peerUrl = `http://127.0.0.1:${ports.peer}`;
  let count = 0;
  let member: Member | undefined;
  const newPath = () => join(scratch, String(++count));
  const endpoints = `--endpoints=http://127.0.0.1:${ports.client}`;
  return {
    bucket,
    endpoints,
    newPath,
    /** Stops the member, and starts one on a new data directory, which `restore` may fill. Returns that directory. */
    async recreate(restore?: (flags: readonly string[]) => Promise<unknown>): Promise<string> {
      await member?.stop();
      const dataDir = newPath();
      const identity = ["--name=default", `--initial-advertise-peer-urls=${peerUrl}`];
      await restore?.([`--data-dir=${dataDir}`, ...identity]);
      member = await startMember(t, { kind, ports, dataDir });
      return dataDir;
    },
    initialCluster: `--initial-cluster=default=${peerUrl}`,
    async put(...keys: readonly string[]): Promise<void> {
      for (const key of keys) await etcdctl(`127.0.0.1:${ports.client}`, "put", key, "x");
    },
    async upload(name: string, ...flags: readonly string[]): Promise<void> {
      const { verification } = await run(
        "snapshot",
        "upload",
        join(bucket, name),
        endpoints,
        `--scratch-dir=${scratch}`,
        ...flags,
      );
      assert.equal(verification?.isSound, true);
    },
    /** Returns the name of the chosen file, or the error. */
    async latest(...flags: readonly string[]): Promise<string> {
      const { artifact, error } = await run(
        "snapshot",
        "fetch",
        bucket,
        "--latest",
        `--out=${newPath()}`,
        ...flags,
      );
      return error ?? artifact.name;
    },
    async timelineOf(name: string): Promise<string> {
      const listed: { name: string; timeline: string }[] = await run(
        "snapshot",
        "list",
        bucket,
        "-w",
        "json",
      );
      return listed.find((one) => one.name === name)?.timeline ?? "";
    },
  };
}

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`an ${kind} that starts empty with the same flags begins another timeline, which only the user deletes`, async (t) => {
    const host = await hostOf(t, kind);
    await host.recreate();
    await host.put("a", "b");
    await host.upload("1.db");
    await host.put("c");
    await host.upload("2.db");
    assert.equal(await host.latest(), "2.db");
    await host.recreate();
    // Only etcdlike's data directories have IDs, which tell the clusters apart at any revision.
    if (kind === "etcdlike") await host.put("x", "x", "x", "x", "x");
    await host.upload("3.db");
    assert.match(
      await host.latest(),
      /any of 2 timelines.*2 snapshots, .*revision 4, 3 keys\); .*1 snapshot, /,
    );
    assert.equal(await host.latest("--history", await host.timelineOf("1.db")), "2.db");

    const unwanted = await host.timelineOf("3.db");
    assert.equal((await run("snapshot", "delete", host.bucket, "--timeline", unwanted)).deleted, 1);
    assert.match((await run("snapshot", "delete", host.bucket, "--timeline=")).error, /--timeline is empty/);
    assert.equal(readdirSync(host.bucket).length, 4);
    assert.equal(await host.latest(), "2.db");
  });
}

test("a timeline is deleted from a folder that several clusters share only if its cluster is named", async (t) => {
  const host = await hostOf(t);
  for (const namespace of ["prod", "test"]) {
    await host.recreate();
    await host.upload(`${namespace}.db`, `--cluster=${namespace}/db`);
  }
  const remove = ["snapshot", "delete", host.bucket, "--timeline", await host.timelineOf("prod.db")];
  for (const flags of [[], ["--cluster=db"], ["--cluster=test/db"]])
    assert.match((await run(...remove, ...flags)).error ?? "", /taken from prod\/db/, flags.join());
  assert.equal((await run(...remove, "--cluster=prod/db")).deleted, 1);
  assert.equal(await host.latest(), "test.db");
});

test("an upload through one member records the data directories of all members", async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  const path = join(scratchDir(t), "a.db");
  await run("snapshot", "upload", path, `--endpoints=${cluster.member(0).process.clientUrl}`);
  const { members } = JSON.parse(readFileSync(`${path}.manifest.json`, "utf8"));
  assert.match(members.join(" "), /^\w+:\w+ \w+:\w+ \w+:\w+$/);
});

test("an etcd that etcdutl restores has no parent, so latest asks", async (t) => {
  const host = await hostOf(t, "etcd");
  await host.recreate();
  await host.put(..."abcdefghij");
  await host.upload("full.db");
  await host.recreate();
  await host.upload("empty.db");
  await host.recreate((flags) =>
    tool("etcdutl", "snapshot", "restore", join(host.bucket, "full.db"), host.initialCluster, ...flags),
  );
  await host.put("k");
  await host.upload("restored.db");
  assert.match(await host.latest(), /any of 3 timelines.*10 keys.*0 keys.*11 keys/);
});

test("the snapshots in dated folders are one timeline, until etcdutl restores an earlier one", async (t) => {
  const host = await hostOf(t, "etcd");
  await host.recreate();
  await host.upload("1/a.db");
  await host.put("mistake");
  await host.upload("2/a.db");
  assert.equal(await host.latest(), "2/a.db");
  await host.recreate((flags) =>
    tool("etcdutl", "snapshot", "restore", join(host.bucket, "1/a.db"), host.initialCluster, ...flags),
  );
  await host.upload("3/a.db");
  assert.match(await host.latest(), /any of 2 timelines/);
});

test("every kind of restore replaces the timeline of its backup", async (t) => {
  const host = await hostOf(t);
  const archive = host.newPath();
  let dataDir = await host.recreate();
  await host.put("a");
  await host.upload("0.db");
  const saved = host.newPath();
  const restores: Readonly<Record<string, (flags: readonly string[]) => Promise<unknown>>> = {
    bootstrap: (flags) => run("snapshot", "bootstrap", host.bucket, "--latest", ...flags),
    restore: (flags) =>
      run("snapshot", "restore", join(host.bucket, "bootstrap.db"), host.initialCluster, ...flags),
    salvage: (flags) => run("snapshot", "salvage", dataDir, ...flags),
    archive: (flags) => run("archive", "bootstrap", archive, ...flags),
    copy: (flags) =>
      run(
        "snapshot",
        "restore",
        saved,
        host.initialCluster,
        "--bump-revision=9",
        "--mark-compacted",
        ...flags,
      ),
  };
  for (const [name, restore] of Object.entries(restores)) {
    await host.put(name, name);
    if (name === "copy") await host.upload("original.db");
    if (name === "copy") await run("snapshot", "fetch", join(host.bucket, "original.db"), `--out=${saved}`);
    if (name === "archive") {
      const archiver = startArchiver(t, [archive, host.endpoints]);
      await archiver.printed("stored a base snapshot");
      archiver.child.kill("SIGTERM");
      await archiver.finished;
    }
    dataDir = await host.recreate(restore);
    await host.upload(`${name}.db`);
    assert.equal(await host.latest(), `${name}.db`);
  }
});

test("a restore's record keeps an undone mistake from coming back, until a snapshot repeats it", async (t) => {
  const host = await hostOf(t);
  await host.recreate();
  await host.put("a", "b");
  await host.upload("good.db");
  await host.put("mistake");
  await host.upload("mistake.db");
  const records = () => readdirSync(host.bucket).filter((name) => name.endsWith(".restore.json"));
  await host.recreate((flags) => run("snapshot", "bootstrap", join(host.bucket, "good.db"), ...flags));
  assert.equal(await host.latest(), "good.db");
  await host.recreate(async (flags) => {
    const bootstrap = ["snapshot", "bootstrap", host.bucket, "--latest", ...flags];
    const { backup } = await run(...bootstrap, "--max-age=1h");
    assert.deepEqual([backup.revision, backup.totalKeys], [3, 2]);
  });
  assert.equal(records().length, 2);
  await host.upload("restored.db");
  assert.deepEqual([await host.latest(), records().length], ["restored.db", 1]);
});

test("a restore refuses a snapshot above its maximum age, and a copy under another name leaves no record", async (t) => {
  const host = await hostOf(t);
  await host.recreate();
  await host.upload("a.db", "--cluster=prod/db");
  const path = join(host.bucket, "a.db.manifest.json");
  writeFileSync(
    path,
    JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), takenAt: "2026-01-01T00:00:00Z" }),
  );
  const dataDir = host.newPath();
  const member = [`--data-dir=${dataDir}`, "--name=a", "--initial-advertise-peer-urls=http://localhost:2380"];
  const bootstrap = ["snapshot", "bootstrap", host.bucket, "--latest", "--cluster=prod/db", ...member];
  const { isTooOld, backup } = await run(...bootstrap, "--max-age=24h");
  assert.deepEqual([isTooOld, backup.takenAt, readdirSync(dataDir)], [true, "2026-01-01T00:00:00Z", []]);
  const { stdout } = await runInProcess(bootstrap, { environment: { ETCDLIKE_RESTORED_CLUSTER: "test/db" } });
  assert.deepEqual([JSON.parse(stdout).restored, readdirSync(host.bucket).length], [true, 2]);
});

test("a restore from a snapshot that is older than the archive has a parent only if it is of that timeline, and does not replace it", async (t) => {
  for (const isRecreated of [false, true]) {
    const host = await hostOf(t);
    const archive = host.newPath();
    await host.recreate();
    await host.put("a");
    await host.upload("old.db");
    if (isRecreated) await host.recreate();
    await host.put("b", "c", "d");
    const archiver = startArchiver(t, [archive, host.endpoints]);
    await archiver.printed("stored a base snapshot");
    await host.recreate((flags) => run("snapshot", "bootstrap", host.bucket, "--latest", ...flags));
    const { ranges } = await statusWhen([archive], (status) => status.ranges.at(-1)?.timeline === 2);
    await stopArchiver(archiver);
    assert.equal(ranges.at(-1)?.parentTimeline, isRecreated ? undefined : 1);
    const { verification } = await run("archive", "rehearse", archive);
    assert.match(verification.message, /any of the timelines 1, 2 may hold the newest data/);
  }
});

test("a restore of a cluster that was recreated with the same IDs does not descend from the archived one", async (t) => {
  for (const isSalvaged of [false, true]) {
    const host = await hostOf(t);
    const archive = host.newPath();
    await host.recreate();
    const archiver = startArchiver(t, [archive, host.endpoints]);
    await archiver.printed("stored a base snapshot");
    await host.put("a", "b", "c");
    await statusWhen([archive], ({ ranges }) => ranges.at(-1)?.last.revision === 4);
    const dataDir = await host.recreate();
    await host.put("other");
    await host.upload("other.db");
    const source = isSalvaged ? ["salvage", dataDir] : ["bootstrap", host.bucket, "--latest"];
    await host.recreate((flags) => run("snapshot", ...source, ...flags));
    await statusWhen([archive], ({ ranges }) => ranges.at(-1)?.timeline === 2);
    await stopArchiver(archiver);
    const { verification } = await run("archive", "rehearse", archive);
    assert.match(verification.message ?? "it is restored", /any of the timelines 1, 2 may hold/);
  }
});

test("retention keeps a timeline that only a snapshot's member IDs and revision suggest as its parent", async (t) => {
  const host = await hostOf(t);
  const [archive, saved] = [host.newPath(), host.newPath()];
  await host.recreate();
  const archiver = startArchiver(t, [archive, host.endpoints, "--window=2s"]);
  await archiver.printed("stored a base snapshot");
  await host.put("a");
  await etcdctl(host.endpoints.split("=")[1] ?? "", "snapshot", "save", saved);
  await statusWhen([archive], ({ ranges }) => ranges.at(-1)?.last.revision === 2);
  await host.recreate((flags) => run("snapshot", "restore", saved, host.initialCluster, ...flags));
  const ownStart = ({ ranges }: Awaited<ReturnType<typeof statusWhen>>) =>
    ranges.find(({ timeline }) => timeline === 2)?.first.time;
  const first = ownStart(await statusWhen([archive], (status) => ownStart(status) !== undefined));
  const { ranges } = await statusWhen([archive], (status) => ownStart(status) !== first);
  await stopArchiver(archiver);
  assert.deepEqual([ranges[0]?.timeline, ranges.at(-1)?.parentTimeline], [1, undefined]);
  assert.equal((await run("archive", "rehearse", archive, "--timeline=1")).verification.isSound, true);
});

test("the snapshots of 0.5.0 restore as before, and the upgraded cluster continues their timeline", async (t) => {
  const host = await hostOf(t);
  // Like the manifest in released/5515977b-backups.tar.gz, these have no members and no lineage.
  const uploadAsReleased = async (name: string) => {
    await host.upload(name);
    const path = join(host.bucket, `${name}.manifest.json`);
    const fields = JSON.parse(readFileSync(path, "utf8"));
    const absent = { members: undefined, lineage: undefined, index: undefined };
    writeFileSync(path, JSON.stringify({ ...fields, ...absent, release: "0.5.0" }));
  };
  await host.recreate();
  await host.put("a", "b");
  await uploadAsReleased("1.db");
  await host.put("c");
  await host.upload("2.db");
  assert.equal(await host.latest(), "2.db");

  await run("snapshot", "delete", join(host.bucket, "2.db"));
  await host.recreate();
  await uploadAsReleased("3.db");
  assert.equal(await host.latest(), "3.db");
});

test("a snapshot that a check or a restore finds damaged is no longer the latest", async (t) => {
  const host = await hostOf(t);
  await host.recreate();
  await host.upload("good.db");
  const path = join(host.bucket, "bad.db");
  await host.upload("bad.db");
  const original = host.newPath();
  cpSync(host.bucket, original, { recursive: true });
  const target = () => [
    `--data-dir=${host.newPath()}`,
    "--name=default",
    "--initial-advertise-peer-urls=http://localhost:2380",
  ];

  await run("snapshot", "verify", path, `--scratch-dir=${host.newPath()}`, `--sha256=${"0".repeat(64)}`);
  assert.equal(await host.latest(), "bad.db", "a wrong expectation is no damage");
  for (const argv of [
    ["verify", path, `--scratch-dir=${host.newPath()}`],
    ["restore", path, ...target()],
    ["bootstrap", path, ...target()],
    ["bootstrap", host.bucket, "--latest", ...target()],
  ]) {
    cpSync(original, host.bucket, { recursive: true });
    const bytes = readFileSync(path);
    bytes[9_000] = (bytes[9_000] ?? 0) ^ 1;
    writeFileSync(path, bytes);
    await run("snapshot", ...argv);
    assert.equal(await host.latest(), "good.db", argv.join(" "));
  }
});

test("--allow-empty starts without data only if the listing succeeds and finds nothing", async (t) => {
  const minio = await startMinio();
  t.after(() => minio.stop());
  const web = createServer((request, response) => {
    response.statusCode = request.url?.includes("not-found") ? 404 : 200;
    response.end("<html><body>Welcome</body></html>");
  });
  await new Promise<void>((resolve) => web.listen(0, "127.0.0.1", resolve));
  t.after(() => web.close());
  const webUrl = `http://127.0.0.1:${(web.address() as AddressInfo).port}`;
  await minio.put("unverified/a.db", new Uint8Array(10));
  await minio.put("orphan/a.db.manifest.json", new Uint8Array(10));
  const scratch = scratchDir(t);
  mkdirSync(join(scratch, "volume"));
  mkdirSync(join(scratch, "links", "below"), { recursive: true });
  symlinkSync(join(scratch, "volume"), join(scratch, "links", "below", "backups"));
  symlinkSync(join(scratch, "nowhere"), join(scratch, "unmounted"));
  const bucket = `s3://${minio.bucket}`;

  for (const command of [
    ["snapshot", "bootstrap", "--latest"],
    ["archive", "bootstrap"],
  ]) {
    const bootstrap = async (location: string, endpoint = minio.endpoint, secretKey = minio.secretKey) => {
      const dataDir = join(scratch, "data");
      const args = [
        ...command,
        location,
        "--allow-empty",
        `--data-dir=${dataDir}`,
        "--name=a",
        `--s3-endpoint=${endpoint}`,
      ];
      const env = { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: secretKey };
      const { code, stdout } = await runCommand(
        [...args, "--s3-path-style", "--initial-advertise-peer-urls=http://localhost:2380"],
        { env },
      );
      assert.ok(!existsSync(join(dataDir, "member")));
      const { reason, error } = JSON.parse(stdout);
      return `${code} ${reason ?? error}`;
    };
    assert.equal(await bootstrap(`${bucket}/new`), "0 NoBackup");
    assert.equal(await bootstrap(join(scratch, "volume", "new")), "0 NoBackup");
    assert.match(await bootstrap(`${bucket}/new`, minio.endpoint, "wrong"), /^1 .*signature/i);
    assert.match(await bootstrap("s3://missing/new"), /^1 .*bucket does not exist/);
    assert.match(await bootstrap(`${bucket}/new`, webUrl), /^1 .*not an S3 listing/);
    assert.match(await bootstrap("s3://not-found/new", webUrl), /^1 listing /);
    for (const prefix of ["unverified", "orphan"])
      assert.match(await bootstrap(`${bucket}/${prefix}`), /^1 there is no /);
    for (const path of ["links", "unmounted", "unmounted/new"])
      assert.match(await bootstrap(join(scratch, path)), /^1 /, path);
    command.push("--timeline=1");
    assert.match(await bootstrap(`${bucket}/new`), /^1 /, "a user who names a timeline expects its backups");
  }
});
