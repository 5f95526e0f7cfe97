import assert from "node:assert/strict";
import { test } from "node:test";
import { decide } from "./command-line.ts";
import { loggedArguments } from "./secrets.ts";

test("the logged command line has no password, in any form of a flag", () => {
  for (const argv of [
    ["--discovery-password", "hunter2"],
    ["-discovery-password=hunter2"],
    ["--discovery-password", "--hunter2=x"],
    ["--name", "a", "--discovery-user=root:hunter2\nmore"],
    ["--discovery-proxy", "http://me:hunter2@proxy:3128"],
    ["--discovery-endpoints=https://a:1,https://me:p@hunter2@b:2"],
  ])
    assert.doesNotMatch(loggedArguments(argv).join(" "), /hunter2/, argv.join(" "));
});

test("the logged command line keeps all other arguments", () => {
  const argv = ["--name", "discovery-password", "--initial-cluster=a=http://a:2380/x@y", "--key-file", "/k"];
  assert.deepEqual(loggedArguments(argv), argv);
});

test("the notices about environment variables have no secret", () => {
  const environment = {
    ETCD_DISCOVERY_ENDPOINTS: "http://registry:2379",
    ETCD_DISCOVERY_TOKEN: "cluster",
    ETCD_DISCOVERY_USER: "root:hunter2",
    ETCD_DISCOVERY_PASSWORD: "hunter2",
    ETCD_PASSWORD: "hunter2",
    ETCD_ADMIN_PW: "hunter2",
    ETCD_USERNAME: "root:hunter2",
    ETCD_EXTRA_AUTH_FLAGS: "--user root:hunter2",
    ETCD_BACKUP_SECRET: "hunter2",
    ETCD_URL: "https://root:hunter2@etcd:2379",
  };
  const decision = decide({ argv: [], environment, readFile: () => assert.fail("there is no file") });
  assert.equal(decision.kind, "run");
  const text = JSON.stringify(decision.notices);
  assert.doesNotMatch(text, /hunter2/);
  for (const name of Object.keys(environment)) assert.ok(text.includes(name), name);
});

test("the error about a rejected URL has no login", () => {
  const url = "http://me:hunter2@127.0.0.1";
  for (const input of [
    { argv: [`--advertise-client-urls=${url}`], environment: {} },
    { argv: [], environment: { ETCD_ADVERTISE_CLIENT_URLS: url } },
  ]) {
    const text = JSON.stringify(decide({ ...input, readFile: () => assert.fail("there is no file") }));
    assert.match(text, /invalid value/);
    assert.doesNotMatch(text, /hunter2/);
  }
});

test("a login in a discovery endpoint is rejected, and not logged", () => {
  for (const endpoint of ["me:hunter2@registry:2379", "http://me:hunter2/x@registry:2379"]) {
    const environment = { ETCD_DISCOVERY_ENDPOINTS: endpoint, ETCD_DISCOVERY_TOKEN: "cluster" };
    const text = JSON.stringify(
      decide({ argv: [], environment, readFile: () => assert.fail("there is no file") }),
    );
    assert.match(text, /use --discovery-user/);
    assert.doesNotMatch(text + loggedArguments(["--discovery-endpoints", endpoint]), /hunter2/);
  }
});
