// The built commands with Azure Blob Storage and Google Cloud Storage, under their public names, behind a proxy, with a
// private CA and with each cloud's identity.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { type Clouds, startClouds } from "../../tools/clouds.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { runCommand } from "../support/command.ts";
import { connect, mustRun, put, startArchiver, stopArchiver, untilArchived, valuesOf } from "./support.ts";

const subject = "system:serviceaccount:shop:backups";
let clouds: Clouds;

before(async () => {
  clouds = await startClouds({ subject });
});
after(() => clouds.stop());

type Variables = Readonly<Record<string, string>>;

function writeToken(file: string, sub: string): void {
  const claims = Buffer.from(JSON.stringify({ sub, aud: "api://AzureADTokenExchange" }));
  writeFileSync(file, `header.${claims.toString("base64url")}.signature`);
}

/** Each returns its bucket, and the variables of an identity whose credentials it writes to `file`. */
const services: Readonly<Record<string, (file: string) => readonly [string, Variables]>> = {
  "Azure Blob Storage"(file) {
    writeToken(file, subject);
    const { account, container } = clouds.azurite;
    const identity = {
      AZURE_FEDERATED_TOKEN_FILE: file,
      AZURE_CLIENT_ID: "client",
      AZURE_TENANT_ID: "tenant",
    };
    return [`azure://${account}/${container}`, identity];
  },
  "Google Cloud Storage"(file) {
    writeFileSync(file, clouds.serviceAccountKey);
    return [`gs://${clouds.gcs.bucket}`, { GOOGLE_APPLICATION_CREDENTIALS: file }];
  },
};

const behindProxy = (identity: Variables): Variables => ({
  ...identity,
  HTTPS_PROXY: clouds.proxyUrl,
  NO_PROXY: "127.0.0.1",
  NODE_EXTRA_CA_CERTS: clouds.ca.caFile,
});

for (const [name, setUp] of Object.entries(services)) {
  test(`${name} keeps snapshots, gives back the newest one, and deletes them`, async (t) => {
    const dir = scratchDir(t);
    const [bucket, identity] = setUp(join(dir, "identity"));
    const run = (...args: readonly string[]) => mustRun(["snapshot", ...args], behindProxy(identity));
    const member = await startMember(t, { kind: "etcdlike" });
    const client = connect(t, member.clientUrl);
    for (const day of ["monday", "tuesday"]) {
      await put(client, day, "x");
      await run(
        "upload",
        `${bucket}/snapshots/${day}.db`,
        "--endpoints",
        member.clientUrl,
        "--compression=zstd",
      );
      await run("verify", `${bucket}/snapshots/${day}.db`, "--record", "--scratch-dir", dir);
    }
    assert.match(await run("list", `${bucket}/snapshots`), /yes .* monday\.db\n.* yes .* tuesday\.db/);
    const dataDir = join(dir, "data");
    const file = join(dir, "latest.db");
    await run("fetch", `${bucket}/snapshots`, "--latest", "--unpack", "--out", file);
    await run("restore", file, "--data-dir", dataDir);
    const restored = await startMember(t, { kind: "etcdlike", dataDir });
    assert.deepEqual(await valuesOf(connect(t, restored.clientUrl)), { monday: "x", tuesday: "x" });
    await run("delete", `${bucket}/snapshots/monday.db`);
    assert.doesNotMatch(await run("list", `${bucket}/snapshots`, "--wide"), /monday/);
  });

  for (const kind of ["etcdlike", "etcd"] as const) {
    test(`${name} keeps the archive of ${kind} from two archivers, for an undo and a restore`, async (t) => {
      const dir = scratchDir(t);
      const [bucket, identity] = setUp(join(dir, "identity"));
      const env = behindProxy(identity);
      const location = `${bucket}/${kind}`;
      const member = await startMember(t, { kind, dataDir: join(dir, "member") });
      const client = connect(t, member.clientUrl);
      const endpoints = ["--endpoints", member.clientUrl];
      const source = kind === "etcd" ? ["--etcd-data-dir", join(dir, "member")] : [];
      const archivers = [1, 2].map(() => startArchiver(t, [location, ...endpoints, ...source], env));
      await untilArchived([location], await put(client, "a", "in the base"), env);
      let good = 0;
      for (let i = 1; i <= 20; i++) good = await put(client, "b", `good ${i}`);
      const bad = await put(client, "b", "bad");
      await untilArchived([location], bad, env);
      await etcdctl(member.clientUrl, "compact", String(bad));
      await mustRun(
        ["undo", "--key=b", `--to-revision=${good}`, `--archive=${location}`, "--yes", ...endpoints],
        env,
      );
      const expected = { a: "in the base", b: "good 20" };
      assert.deepEqual(await valuesOf(client), expected);
      await untilArchived([location], bad + 1, env);
      for (const archiver of archivers) {
        await stopArchiver(archiver);
        assert.doesNotMatch(archiver.stderr, /"level":"error"|conditional/);
        assert.ok(!clouds.tokens.some((token) => archiver.stderr.includes(token)));
      }
      assert.match(await mustRun(["archive", "verify", location], env), /intact/);
      const dataDir = join(dir, "restored");
      await mustRun(["archive", "restore", location, "--data-dir", dataDir], env);
      const restored = await startMember(t, { kind, dataDir });
      assert.deepEqual(await valuesOf(connect(t, restored.clientUrl)), expected);
    });
  }
}

test("an archiver whose identity is rejected exits with the provider's reason", async (t) => {
  const file = join(scratchDir(t), "identity");
  const [bucket = "", identity = {}] = services["Azure Blob Storage"]?.(file) ?? [];
  writeToken(file, "system:serviceaccount:shop:other");
  const member = await startMember(t, { kind: "etcdlike" });
  const args = ["archive", "run", `${bucket}/rejected`, "--endpoints", member.clientUrl];
  const { code, stderr } = await runCommand(args, { env: behindProxy(identity) });
  assert.match(stderr, /Microsoft Entra ID gave no token: .*The assertion is not trusted/);
  assert.equal(code, 1);
});
