import assert from "node:assert/strict";
import { test } from "node:test";
import { type Decision, decide } from "./command-line.ts";
import type { Environment } from "./sources.ts";

const files: Readonly<Record<string, string>> = {
  "/password": "hunter2\r\n\n",
  "/empty": "\n",
  "/etcd.yaml": "name: from-file\n",
  "/password.yaml": "root-password: hunter2\n",
};
const bitnami = { ETCDLIKE_IMAGE: "bitnami" };
const open = { ...bitnami, ALLOW_NONE_AUTHENTICATION: "yes" };

function decideOn(environment: Environment, argv: readonly string[] = []): Decision {
  const readFile = (path: string) => {
    if (files[path] === undefined) throw Object.assign(new Error("ENOENT"), { code: "ENOENT" });
    return Buffer.from(files[path]);
  };
  return decide({ argv, environment, readFile });
}

function configOf(environment: Environment, argv: readonly string[] = []) {
  const decision = decideOn(environment, argv);
  assert.equal(decision.kind, "run", JSON.stringify(decision));
  assert.doesNotMatch(JSON.stringify(decision.notices), /hunter2/);
  return decision.config;
}

function errorOf(environment: Environment, argv: readonly string[] = []): string {
  const decision = decideOn(environment, argv);
  assert.equal(decision.kind, "invalid");
  assert.doesNotMatch(JSON.stringify(decision), /hunter2/);
  return decision.error;
}

test("a variable of Bitnami's image that would be ignored is rejected with its remedy, also beside a file", () => {
  for (const [variable, value, remedy] of [
    ["ETCD_ROOT_PASSWORD", "hunter2", /etcdlike-bitnami.*auth enable/],
    ["ETCD_ROOT_PASSWORD_FILE", "/password", /etcdlike-bitnami/],
    ["ETCD_ROOT_PASSWD", "hunter2", /did you mean ETCD_ROOT_PASSWORD\?/],
    ["ETCD_ROOT_PASWORD", "hunter2", /did you mean ETCD_ROOT_PASSWORD\?/],
    ["ETCD_ROT_PASSWORD_FILE", "/password", /did you mean ETCD_ROOT_PASSWORD\?/],
    ["ETCD_ROOT_PW", "hunter2", /did you mean ETCD_ROOT_PASSWORD\?/],
    ["ETCD_CFG_CLIENT_CERT_AUTH", "true", /rename it to ETCD_CLIENT_CERT_AUTH,/],
    ["ETCD_START_FROM_SNAPSHOT", "yes", /snapshot restore/],
    ["ETCD_DISASTER_RECOVERY", "TRUE", /snapshot restore/],
    ["ETCD_CLIENT_CERT_AUTH_FILE", "/on", /into ETCD_CLIENT_CERT_AUTH$/],
    ["ETCD_TRUSTED_CA_FILE_FILE", "/path", /into ETCD_TRUSTED_CA_FILE$/],
  ] as const) {
    for (const argv of [[], ["--config-file=/etcd.yaml"]]) {
      const error = errorOf({ [variable]: value }, argv);
      assert.ok(error.startsWith(`${variable} is set`), error);
      assert.match(error, remedy);
    }
  }
});

test("a root password that is not UTF-8 is rejected", () => {
  assert.match(errorOf({ ...bitnami, ETCD_ROOT_PASSWORD: "hunter2\ufffd" }), /is not valid UTF-8/);
});

test("a root password in the configuration file is rejected", () => {
  assert.match(errorOf({}, ["--config-file=/password.yaml"]), /root-password.*auth enable/);
});

test("variables that are empty, off, paths of a wrapper or set by Kubernetes do not keep a member from starting", () => {
  const config = configOf({
    ALLOW_NONE_AUTHENTICATION: "yes",
    ETCD_ROOT_PASSWORD: "",
    ETCD_START_FROM_SNAPSHOT: "no",
    ETCD_DISASTER_RECOVERY: "false",
    ETCD_INITIAL_CLUSTER_TOKEN_FILE: "/token",
    ETCD_INITIAL_CLUSTER_TOKEN: "token",
    ETCD_CFG_FILE_PATH: "/etc/etcd.conf",
    ETCD_CFG_DIR: "/etc/etcd",
    ETCD_CFG_FILE: "/etc/etcd.conf",
    ETCD_CFG_SERVICE_HOST: "10.0.0.1",
    ETCD_CFG_PORT_2379_TCP_ADDR: "10.0.0.1",
  });
  assert.deepEqual([config.dataDir, config.rootPassword], ["default.etcd", undefined]);
  assert.equal(config.listenClientUrls[0]?.text, "http://localhost:2379");
});

test("Bitnami's image has that image's data directory and URLs, unless a flag or URL variable says otherwise", () => {
  const config = configOf({ ...open, ETCD_DATA_DIR: "/elsewhere" });
  assert.deepEqual(
    [config.dataDir, config.listenClientUrls[0]?.text, config.advertiseClientUrls],
    ["/bitnami/etcd/data", "http://0.0.0.0:2379", ["http://127.0.0.1:2379"]],
  );
  const chosen = configOf({ ...open, ETCD_ADVERTISE_CLIENT_URLS: "http://etcd:2379" }, ["--data-dir=/d"]);
  assert.deepEqual([chosen.dataDir, chosen.advertiseClientUrls], ["/d", ["http://etcd:2379"]]);
});

test("Bitnami's entrypoint gives another command that image's defaults, but no root password", () => {
  const entrypoint = { ETCDLIKE_IMAGE: "bitnami-entrypoint" };
  const config = configOf({ ...entrypoint, ETCD_DATA_DIR: "/elsewhere", ETCD_ON_K8S: "yes" });
  assert.deepEqual(
    [config.dataDir, config.listenClientUrls[0]?.text, config.rootPassword],
    ["/bitnami/etcd/data", "http://0.0.0.0:2379", undefined],
  );
  assert.match(errorOf({ ...entrypoint, ETCD_ROOT_PASSWORD: "hunter2" }), /would be ignored.*run\.sh/);
});

test("Bitnami's image takes the root password from its file before its variable, even if none is required", () => {
  assert.equal(configOf({ ...open, ETCD_ROOT_PASSWORD: "hunter2" }).rootPassword, "hunter2");
  const both = { ...bitnami, ETCD_ROOT_PASSWORD: "other", ETCD_ROOT_PASSWORD_FILE: "/password" };
  assert.equal(configOf(both).rootPassword, "hunter2");
  assert.equal(configOf(both, ["--config-file=/etcd.yaml"]).rootPassword, "hunter2");
  assert.equal(configOf(open).rootPassword, undefined);
});

test("Bitnami's image does not start open to all unless that is allowed", () => {
  assert.match(errorOf(bitnami), /ETCD_ROOT_PASSWORD is not set.*ALLOW_NONE_AUTHENTICATION=yes/);
  assert.match(errorOf({ ...bitnami, ALLOW_NONE_AUTHENTICATION: "no" }), /is not set/);
  assert.match(errorOf({ ...open, ETCD_ROOT_PASSWORD_FILE: "/missing" }), /\/missing: no such file/);
  assert.match(errorOf({ ...open, ETCD_ROOT_PASSWORD_FILE: "/empty" }), /has 0 bytes, expected 1 to 72/);
  assert.match(errorOf({ ...open, ETCD_ROOT_PASSWORD: "hunter2".repeat(11) }), /has 77 bytes/);
});

test("Bitnami's image rejects the settings of Bitnami's chart and scripts", () => {
  assert.match(errorOf({ ...open, ETCD_ON_K8S: "yes" }), /etcdlike-cluster/);
  assert.match(errorOf({ ...open, ETCD_CFG_NAME: "a" }), /rename it to ETCD_NAME/);
});
