// The images that replace etcd's and Bitnami's, with the settings that people have for those, on volumes of a real etcd.
import assert from "node:assert/strict";
import { copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import { run } from "../nodes/shell.ts";
import { checkout } from "../release/version.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { startMember } from "../tools/member.ts";
import type { Link } from "../tools/network.ts";
import { builtImage, Container, network } from "./container.ts";
import { setUps } from "./set-ups.ts";
import { emptyVolume, volumeOfEtcd } from "./volumes.ts";

const images = {
  node: await builtImage("node"),
  "like-etcd": await builtImage("like-etcd"),
  "like-bitnami": await builtImage("like-bitnami"),
};
const bitnami = images["like-bitnami"];

/** Returns a directory that only `owner` can read, and etcdctl's flags for it. */
async function createPki(t: TestContext, address: string, owner = "0:0") {
  const [ca, dir] = [await TestCa.create(scratchDir(t)), scratchDir(t)];
  const { certFile, keyFile } = await ca.issue({ name: "member", hosts: [address, "etcd"] });
  for (const [name, from] of Object.entries({ ca: ca.caFile, cert: certFile, key: keyFile }))
    copyFileSync(from, join(dir, `${name}.pem`));
  await run("chown", "--recursive", owner, dir);
  return { dir, flags: [`--cacert=${ca.caFile}`, `--cert=${certFile}`, `--key=${keyFile}`] };
}

for (const setUp of setUps) {
  test(`${setUp.name}: another host reads the old data, and a new write survives a new container`, async (t) => {
    const link = await network.addLink();
    const pki = setUp.hasTls && (await createPki(t, link.address, setUp.owner));
    const volumes = { [setUp.volume]: await volumeOfEtcd(t, setUp), ...(pki && { "/pki": pki.dir }) };
    const endpoint = `${pki ? "https" : "http"}://${link.address}:2379`;
    const flags = [...(pki?.flags ?? []), ...(setUp.login ? [`--user=${setUp.login}`] : [])];
    for (const expected of ["old\ndata\n", "new\nvalue\nold\ndata\n"]) {
      const member = await (
        await Container.start(t, images[setUp.target], { ...setUp, volumes, link })
      ).ready();
      assert.equal(await etcdctl(endpoint, ...flags, "get", "--prefix", ""), expected);
      await etcdctl(endpoint, ...flags, "put", "new", "value");
      if (setUp.healthCheck) await member.exec(...setUp.healthCheck);
      if (setUp.login) await assert.rejects(etcdctl(endpoint, "get", "old"), /user name is empty/);
      assert.equal((await member.stop()).code, 0);
      assert.doesNotMatch(member.log, /hunter2/);
    }
  });
}

test("an image that does not fit a set-up never serves an empty or open store, and leaves the volume alone", async (t) => {
  const cases = setUps.filter(({ dataDir }) => dataDir !== undefined);
  assert.equal(cases.length, 5);
  for (const setUp of cases) {
    const volume = await volumeOfEtcd(t, setUp);
    const files = readdirSync(volume, { recursive: true });
    for (const [target, image] of Object.entries(images).filter(([name]) => name !== setUp.target)) {
      const env = { ALLOW_NONE_AUTHENTICATION: "yes", ...setUp.env };
      const member = await Container.start(t, image, { env, volumes: { [setUp.volume]: volume } });
      assert.equal((await member.process.finished).code, 1, `${setUp.name} with ${target}`);
      assert.match(
        member.log,
        new RegExp(`failed to verify flags.*${setUp.target.replace("like", "etcdlike")}`),
      );
      assert.doesNotMatch(member.log, /hunter2/);
    }
    assert.deepEqual(readdirSync(volume, { recursive: true }), files);
  }
});

for (const [page, name] of [
  ["etcd-image.md", "Milvus"],
  ["bitnami-image.md", "APISIX"],
] as const) {
  test(`after the steps of ${page} for the way back, etcd serves what was written to etcdlike`, async (t) => {
    const setUp = must(
      setUps.find((one) => one.name === name),
      "the set-up exists",
    );
    const volume = await volumeOfEtcd(t, setUp);
    const [image, volumes] = [images[setUp.target], { [setUp.volume]: volume }];
    const member = await (await Container.start(t, image, { ...setUp, volumes })).ready();
    await etcdctl(member, "put", "new", "value");
    await eventually(() => etcdctl(member, "downgrade", "enable", "3.5").catch(() => ""));
    await eventually(async () =>
      /"storageVersion":"3\.5/.test(await etcdctl(member, "endpoint", "status", "-w", "json")),
    );
    await member.stop();
    const steps = /sh etcd -ec '([^']+)'/.exec(readFileSync(join(checkout, "docs/hosts", page), "utf8"))?.[1];
    const command = ["-ec", must(steps, "the page has the steps")];
    const exporter = await Container.start(t, image, {
      env: setUp.env ?? {},
      volumes,
      entrypoint: ["sh"],
      command,
    });
    assert.equal((await exporter.process.finished).code, 0, exporter.log);
    const etcd = await startMember(t, {
      kind: "etcd",
      tool: "etcd-3.5",
      dataDir: join(volume, setUp.dataDir ?? ""),
    });
    assert.equal(await etcdctl(etcd, "get", "--prefix", ""), "new\nvalue\nold\ndata\n");
  });
}

function startStaticCluster(
  t: TestContext,
  links: readonly Link[],
  passwordFileOf: (index: number) => string,
) {
  const hosts = Object.fromEntries(links.map(({ address }, i) => [`etcd${i}`, address]));
  const initialCluster = Object.keys(hosts).map((name) => `${name}=http://${name}:2380`);
  return Promise.all(
    links.map((link, i) =>
      Container.start(t, bitnami, {
        link,
        hosts,
        volumes: { "/run/secrets/password": passwordFileOf(i) },
        env: {
          ETCD_ROOT_PASSWORD_FILE: "/run/secrets/password",
          ETCD_NAME: `etcd${i}`,
          ETCD_LISTEN_PEER_URLS: "http://0.0.0.0:2380",
          ETCD_INITIAL_ADVERTISE_PEER_URLS: `http://etcd${i}:2380`,
          ETCD_ADVERTISE_CLIENT_URLS: `http://etcd${i}:2379`,
          ETCD_INITIAL_CLUSTER: initialCluster.join(),
          ETCD_INITIAL_CLUSTER_STATE: "new",
        },
      }),
    ),
  );
}

test("a new cluster with different root passwords starts with one of them, and the other members warn", async (t) => {
  const links = [await network.addLink(), await network.addLink(), await network.addLink()];
  const members = await startStaticCluster(t, links, (i) => {
    const file = join(emptyVolume(t), "password");
    writeFileSync(file, `password${i}`, { mode: 0o644 });
    return file;
  });
  await Promise.all(members.map((member) => member.ready()));
  const hasWarned = members.map(({ log }) => log.includes("is not the password of root"));
  assert.deepEqual(hasWarned.toSorted(), [false, true, true]);
  for (const member of members) {
    assert.equal(await etcdctl(member, `--user=root:password${hasWarned.indexOf(false)}`, "get", "a"), "");
    await assert.rejects(etcdctl(member, "get", "a"), /user name is empty/);
  }
});

test("no member of a static cluster with a root password takes a request without it", async (t) => {
  const links = [await network.addLink(), await network.addLink(), await network.addLink()];
  const secret = join(emptyVolume(t), "password");
  writeFileSync(secret, "\ufeffhunter2\r\n", { mode: 0o644 });
  const responses = new Set<string>();
  let isProbing = true;
  const probes = links.map(async ({ address }) => {
    while (isProbing) {
      const put = fetch(`http://${address}:2379/v3/kv/put`, { method: "POST", body: '{"key":"b3Blbg=="}' });
      await put.then(
        async (response) => responses.add(`${response.status} ${await response.text()}`),
        () => {},
      );
    }
  });
  t.after(() => {
    isProbing = false;
  });
  const members = await startStaticCluster(t, links, () => secret);
  for (const member of members) {
    await (await member.ready()).exec("/opt/bitnami/scripts/etcd/healthcheck.sh");
    assert.equal(await etcdctl(member, "--user=root:hunter2", "get", "open"), "");
  }
  isProbing = false;
  await Promise.all(probes);
  assert.ok(responses.size > 0);
  for (const response of responses) assert.match(response, /^400 .*user name is empty/);
});

test("a root password never changes that of an existing root", async (t) => {
  const commands = ["user add root:first", "auth enable"];
  const volumes = { "/bitnami/etcd": await volumeOfEtcd(t, { dataDir: "data", owner: "1001:0", commands }) };
  const member = await (
    await Container.start(t, bitnami, { volumes, env: { ETCD_ROOT_PASSWORD: "second" } })
  ).ready();
  assert.equal(await etcdctl(member, "--user=root:first", "get", "old"), "old\ndata\n");
  await assert.rejects(etcdctl(member, "--user=root:second", "get", "old"), /authentication failed/);
  await assert.rejects(etcdctl(member, "get", "old"), /user name is empty/);
  assert.match(member.log, /ETCD_ROOT_PASSWORD is not the password of root/);
  await assert.rejects(member.exec("/opt/bitnami/scripts/etcd/healthcheck.sh"));
});

test("authentication is not turned on for a root with another password, and both remedies work", async (t) => {
  for (const password of ["first", "second"]) {
    const commands = ["user add root:first"];
    const volumes = {
      "/bitnami/etcd": await volumeOfEtcd(t, { dataDir: "data", owner: "1001:0", commands }),
    };
    const start = (env: Readonly<Record<string, string>>) => Container.start(t, bitnami, { volumes, env });
    const rejected = await start({ ETCD_ROOT_PASSWORD: "second" });
    assert.equal((await rejected.process.finished).code, 1);
    assert.match(rejected.log, /not the password of the existing root.*user delete root/);
    assert.doesNotMatch(rejected.log, /ready to serve client requests/);
    if (password === "second") {
      const open = await (await start({ ALLOW_NONE_AUTHENTICATION: "yes" })).ready();
      await etcdctl(open, "user", "delete", "root");
      await open.stop();
    }
    const member = await (await start({ ETCD_ROOT_PASSWORD: password })).ready();
    assert.equal(await etcdctl(member, `--user=root:${password}`, "get", "old"), "old\ndata\n");
    await assert.rejects(etcdctl(member, "get", "old"), /user name is empty/);
  }
});

test("a command that skips Bitnami's run.sh leaves an open store open, and one that skips all scripts writes to ETCD_DATA_DIR", async (t) => {
  const volumes = { "/bitnami/etcd": await volumeOfEtcd(t, { dataDir: "data", owner: "1001:0" }) };
  const command = ["etcd", "--auto-compaction-retention=1"];
  const rejected = await Container.start(t, bitnami, {
    command,
    volumes,
    env: { ETCD_ROOT_PASSWORD: "hunter2" },
  });
  assert.equal((await rejected.process.finished).code, 1);
  assert.match(rejected.log, /ETCD_ROOT_PASSWORD is set, but would be ignored/);
  const open = await (await Container.start(t, bitnami, { command, volumes })).ready();
  assert.equal(await etcdctl(open, "get", "old"), "old\ndata\n");

  const volume = emptyVolume(t);
  await run("chown", "1001", volume);
  const direct = { entrypoint: command, env: { ETCD_DATA_DIR: "/data" }, volumes: { "/data": volume } };
  await (await Container.start(t, bitnami, direct)).ready();
  assert.deepEqual(readdirSync(volume), ["member"]);
});

test("no image starts beside a volume that the member would not use", async (t) => {
  for (const [path, volume] of [
    ["/default.etcd", await volumeOfEtcd(t)],
    ["/default.etcd", emptyVolume(t)],
    ["/srv/data", await volumeOfEtcd(t)],
  ] as const) {
    const member = await Container.start(t, images["like-etcd"], { volumes: { [path]: volume } });
    assert.equal((await member.process.finished).code, 1);
    assert.match(member.log, new RegExp(`failed to verify flags.*while ${path} `));
  }
});

test("the images have the certificates of public CAs, where etcdctl looks for them", () => {
  for (const { root } of Object.values(images))
    assert.match(readFileSync(join(root, "etc/ssl/certs/ca-certificates.crt"), "utf8"), /BEGIN CERTIFICATE/);
});

test("Bitnami's health check works with client certificates", async (t) => {
  const link = await network.addLink();
  const env = {
    ETCD_ROOT_PASSWORD: "hunter2",
    ETCD_LISTEN_CLIENT_URLS: "https://0.0.0.0:2379",
    ETCD_ADVERTISE_CLIENT_URLS: "https://etcd:2379",
    ETCD_CLIENT_CERT_AUTH: "true",
    ETCD_CERT_FILE: "/pki/cert.pem",
    ETCD_KEY_FILE: "/pki/key.pem",
    ETCD_TRUSTED_CA_FILE: "/pki/ca.pem",
  };
  const volumes = { "/pki": (await createPki(t, link.address, "1001:0")).dir };
  const member = await (await Container.start(t, bitnami, { env, volumes, link })).ready();
  await member.exec("/opt/bitnami/scripts/etcd/healthcheck.sh");
});

test("started as root, Bitnami's image runs as the owner of the data, or as 1001 on an empty volume", async (t) => {
  for (const [volume, uid] of [
    [await volumeOfEtcd(t, { dataDir: "data", owner: "999:999" }), 999],
    [emptyVolume(t), 1001],
  ] as const) {
    const options = {
      user: "0",
      env: { ALLOW_NONE_AUTHENTICATION: "yes" },
      volumes: { "/bitnami/etcd": volume },
    };
    const member = await (await Container.start(t, bitnami, options)).ready();
    await etcdctl(member, "defrag");
    const users = await member.exec("sh", "-c", "grep -h ^Uid: /proc/1/task/*/status | sort -u");
    assert.equal(users, `Uid:${`\t${uid}`.repeat(4)}\n`);
    assert.equal(statSync(join(volume, "data/member/CURRENT")).uid, uid);
  }
});

test("etcdutl in an image prints etcdutl's version line, and never starts a member", async (t) => {
  const outputOf = async (...command: readonly string[]) =>
    (await Container.start(t, images["like-etcd"], { command: ["etcdutl", ...command] })).process.finished;
  assert.match((await outputOf("version")).stdout, /^etcdutl version: 3\.6\.\d+\nAPI version: 3\.6\n/);
  assert.match((await outputOf()).stdout, /snapshot restore/);
  const { code, stderr } = await outputOf("--data-dir=/d");
  assert.deepEqual([code, stderr], [1, 'Error: etcdutl needs a command; "etcdutl --help" lists them\n']);
});
