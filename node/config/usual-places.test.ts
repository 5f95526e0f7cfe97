import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMounts } from "../lib/mounts.ts";
import { decide } from "./command-line.ts";
import type { Environment } from "./sources.ts";

interface Host {
  /** Paths of files. A path that ends with "!" is a directory that cannot be read. */
  readonly paths: readonly string[];
  /** Mount points as mountinfo writes them, each optionally followed by its flags and its type. */
  readonly mounts?: readonly string[];
  readonly argv?: readonly string[];
  readonly environment?: Environment;
}

/** Returns the error, or undefined if a member starts. */
function errorOn({ paths, mounts = [], argv = [], environment = {} }: Host): string | undefined {
  const listDir = (dir: string) => {
    const prefix = dir.replace(/\/?$/, "/");
    const isClosed = paths.some((path) => path.endsWith("!") && prefix.startsWith(`${path.slice(0, -1)}/`));
    const below = paths.filter((path) => path.startsWith(prefix));
    if (isClosed || below.length === 0)
      throw Object.assign(new Error(), { code: isClosed ? "EACCES" : "ENOENT" });
    return below.map((path) => path.slice(prefix.length).split(/[/!]/)[0] ?? "");
  };
  const lines = ["/", ...mounts].map((mount) => {
    const [point, flags = "rw", type = "ext4"] = mount.split(" ");
    return `30 1 8:1 / ${point} ${flags},relatime shared:1 - ${type} /dev/sda1 rw\n`;
  });
  const readMounts = () => parseMounts(lines.join(""));
  const decision = decide({
    argv,
    environment,
    listDir,
    readMounts,
    readFile: () => Buffer.from("name: default"),
  });
  return decision.kind === "invalid" ? decision.error : undefined;
}

const bitnami = { ETCDLIKE_IMAGE: "bitnami", ALLOW_NONE_AUTHENTICATION: "yes" };

test("a member does not create a store in its default directory while a usual directory holds one", () => {
  for (const dir of [
    "/default.etcd",
    "/m2.etcd",
    "/bitnami/etcd/data",
    "/var/lib/etcd/m1.etcd",
    "/var/lib/etcd",
    "/var/lib/etcd/default",
    "/var/lib/etcd/default.etcd",
    "/var/lib/etcdlike",
    "/var/lib/etcdlike/m1.etcd",
    "/var/lib/etcdlike/default.etcd",
  ]) {
    for (const file of ["snap/db", "wal/0-0.wal", "CURRENT"]) {
      const error = errorOn({ paths: [`${dir}/member/${file}`], argv: ["--name=m1"] });
      assert.match(error ?? "", new RegExp(`m1.etcd, while ${dir} holds a store: set --data-dir`));
    }
  }
});

test("a member does not create a store in its default directory while a volume holds one", () => {
  for (const [mount, dir] of [
    ["/etcd-data", "/etcd-data"],
    ["/srv/my\\040data", "/srv/my data"],
    ["/etcd rw nfs4", "/etcd"],
    ["/var/etcd", "/var/etcd/default.etcd"],
    ["/etcd-data", "/etcd-data/data"],
    ["/vol", "/vol/any name"],
  ] as const) {
    const paths = [`${dir}/member/snap/db`];
    assert.match(errorOn({ paths, mounts: [mount] }) ?? "", new RegExp(`while ${dir} holds a store`));
    assert.equal(errorOn({ paths }), undefined);
  }
});

test("mounts that cannot be the member's volume do not keep it from starting", () => {
  for (const [mount, path] of [
    ["/backup ro", "/backup/member/snap/db"],
    ["/net rw autofs", "/net/member/snap/db"],
    ["/nas rw nfs4", "/nas/member/snap/db"],
    ["/tmp", "/tmp/default.etcd/member/CURRENT"],
    ["/dev/shm", "/dev/shm/default.etcd/member/CURRENT"],
    ["/boot/efi", "/boot/efi!"],
    ["/etcd-backups", "/etcd-backups/monday.db"],
    ["/etcd-data", "/etcd-data/lost+found!"],
    ["/home", "/home/etcd!"],
    ["/srv", "/srv/data!"],
  ] as const)
    assert.equal(errorOn({ paths: [path], mounts: [mount] }), undefined, mount);
});

test("a mount inside a volume is searched only if it may be a volume itself", () => {
  const paths = ["/mnt/other/member/snap/db"];
  for (const inner of ["/mnt/other rw nfs4", "/mnt/other ro"])
    assert.equal(errorOn({ paths, mounts: ["/mnt", inner] }), undefined, inner);
  assert.match(
    errorOn({ paths, mounts: ["/mnt", "/mnt/other"] }) ?? "",
    /while \/mnt\/other holds a store: /,
  );
});

test("an unreadable directory on a volume counts if it has the name of a data directory", () => {
  for (const dir of ["/etcd-data/data", "/etcd-data/m1.etcd"])
    assert.match(
      errorOn({ paths: [`${dir}!`], mounts: ["/etcd-data"] }) ?? "",
      new RegExp(`${dir} may hold`),
    );
});

test("on a volume with many entries, the search is limited, but includes the usual names", () => {
  const files = Array.from({ length: 300 }, (_, i) => `/vol/file${i}`);
  const errorWith = (name: string) =>
    errorOn({ paths: [...files, `/vol/${name}/member/CURRENT`], mounts: ["/vol"] });
  assert.equal(errorWith("last"), undefined);
  for (const name of ["data", "m1.etcd"]) assert.match(errorWith(name) ?? "", /holds a store/);
});

test("a member does not create its store outside a new volume that is meant for it", (t) => {
  t.mock.method(process, "cwd", () => "/work");
  for (const [mount, environment, dir] of [
    ["/default.etcd", {}, "/default.etcd"],
    ["/bitnami/etcd", {}, "/bitnami/etcd/data"],
    ["/etcd-data", { ...bitnami, ETCD_DATA_DIR: "/etcd-data/m1" }, "/etcd-data/m1"],
  ] as const) {
    const error = errorOn({ paths: [], mounts: [mount], environment });
    assert.match(error ?? "", new RegExp(`not on a volume, while ${dir} is: set --data-dir`));
    assert.equal(errorOn({ paths: [], mounts: [mount, "/work", "/bitnami"], environment }), undefined);
  }
});

test("in an image's working directory, a relative directory is rejected if it meant a volume in etcd's old image", (t) => {
  const argv = ["--data-dir=./data"];
  const hosts = [
    { argv, paths: ["/data/member/snap/db"] },
    { argv, paths: [], mounts: ["/data"] },
  ];
  for (const host of hosts) assert.equal(errorOn(host), undefined);
  t.mock.method(process, "cwd", () => "/var/lib/etcd");
  for (const host of hosts) assert.match(errorOn(host) ?? "", /while \/data .*to an absolute path/);
  assert.equal(errorOn({ argv, paths: [] }), undefined);
  assert.equal(errorOn({ argv, paths: ["/data/member/snap/db", "./data/member/CURRENT"] }), undefined);
});

test("the error lists every directory with a store, and counts an unreadable one", () => {
  const error = errorOn({ paths: ["/bitnami!", "/var/lib/etcd/member/snap/db"] });
  assert.match(
    error ?? "",
    /data may hold a store \(permission denied\), and \/var\/lib\/etcd holds a store/,
  );
});

test("the error names a directory once, the image that writes it, and a setting that has an effect", () => {
  const paths = ["/var/lib/etcdlike/default.etcd/member/CURRENT"];
  assert.match(
    errorOn({ paths }) ?? "",
    /while [^ ]+ holds a store: set --data-dir .* the image etcdlike has/,
  );
  assert.match(
    errorOn({ paths, argv: ["--config-file=/etcd.yaml"] }) ?? "",
    /set data-dir in \/etcd.yaml to/,
  );
});

test("the store of a member with another name counts, unless named members share a working directory", (t) => {
  const paths = ["/var/lib/etcd/m1.etcd/member/CURRENT"];
  assert.match(errorOn({ paths, argv: ["--name=m2"] }) ?? "", /m1.etcd holds a store/);
  assert.match(errorOn({ paths: ["/var/lib/etcdlike/m1.etcd!"] }) ?? "", /m1.etcd may hold a store/);
  t.mock.method(process, "cwd", () => "/var/lib/etcd");
  assert.match(errorOn({ paths }) ?? "", /m1.etcd holds a store/);
  assert.equal(errorOn({ paths, argv: ["--name=m2"] }), undefined);
  const unnamed = ["/var/lib/etcd/data/member/CURRENT"];
  assert.match(errorOn({ paths: unnamed, argv: ["--name=m2"] }) ?? "", /data holds a store/);
});

test("a store in a --data-dir that a file overrides keeps a member from creating an empty one", () => {
  const argv = ["--config-file=/etcd.yaml", "--data-dir=/data"];
  assert.match(errorOn({ paths: ["/data/member/snap/db"], argv }) ?? "", /while \/data holds/);
});

test("a member starts if its directory was chosen, holds a store, or has no rival", () => {
  const rival = "/bitnami/etcd/data/member/snap/db";
  for (const host of [
    { paths: [rival], argv: ["--data-dir=default.etcd"] },
    { paths: [rival], environment: { ETCD_DATA_DIR: "/data" } },
    { paths: [rival, "default.etcd/member/CURRENT"] },
    { paths: [rival], environment: bitnami },
    { paths: ["/var/lib/etcd/lost+found/a"] },
    { paths: ["/var/lib/etcdlike!"] },
  ])
    assert.equal(errorOn(host), undefined, JSON.stringify(host));
});

test("a store in an ETCD_DATA_DIR that has no effect keeps a member from creating an empty one", () => {
  const paths = ["/data/member/snap/db"];
  const environment = { ETCD_DATA_DIR: "/data" };
  assert.match(errorOn({ paths, environment: { ...environment, ...bitnami } }) ?? "", /while \/data holds/);
  assert.match(
    errorOn({ paths, environment, argv: ["--config-file=/etcd.yaml"] }) ?? "",
    /while \/data holds/,
  );
});

test("Bitnami's configuration file is rejected unless the member reads a file", () => {
  const paths = ["/opt/bitnami/etcd/conf/etcd.yaml"];
  for (const environment of [{}, bitnami]) {
    assert.match(errorOn({ paths, environment }) ?? "", /etcd.yaml exists.*set ETCD_CONFIG_FILE/);
    assert.equal(errorOn({ paths, environment: { ...environment, ETCD_CONFIG_FILE: paths[0] } }), undefined);
  }
});
