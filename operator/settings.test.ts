import assert from "node:assert/strict";
import { test } from "node:test";
import { settingsOf } from "./settings.ts";

test("watches all namespaces by default", () => {
  assert.deepEqual(settingsOf([]), {
    namespaces: [],
    leaseNamespace: "default",
    leaseName: "etcdlike-operator",
    memberImageRepository: "etcdlike",
    allowedImageRepositories: [],
    isIpv6: false,
    snapshotServiceAccounts: [],
    allowsPodTemplates: false,
    leavesIdsToPlatform: false,
    listenHost: "0.0.0.0",
    listenPort: 8080,
    workers: 4,
  });
  assert.deepEqual(settingsOf(["--namespaces=a,b"]).namespaces, ["a", "b"]);
});

test("listens on IPv6 if the API server has an IPv6 address", () => {
  const { isIpv6, listenHost } = settingsOf([], "fd00:10:96::1");
  assert.deepEqual([isIpv6, listenHost], [true, "::"]);
  assert.equal(settingsOf(["--ip-family=ipv4"], "fd00:10:96::1").listenHost, "0.0.0.0");
  assert.throws(() => settingsOf(["--ip-family=both"]), /--ip-family must be ipv4 or ipv6, got "both"/);
});

test("the error for an invalid flag names the flag, its value and what was expected", () => {
  assert.throws(() => settingsOf(["--workers=0"]), /--workers must be a number from 1 to 64, got "0"/);
  assert.throws(() => settingsOf(["--workers=x"]), /got "x"/);
  assert.throws(() => settingsOf(["--listen=8080"]), /--listen must be HOST:PORT, got "8080"/);
  assert.throws(() => settingsOf(["--surprise"]), /--surprise/);
});
