import assert from "node:assert/strict";
import { test } from "node:test";
import { readConfigFile } from "./config-file.ts";
import { fileKeys, findKey } from "./file-keys.ts";
import { flagTable } from "./flags.ts";
import { ConfigError, type Notice } from "./sources.ts";

function settingsOf(text: string, notices: Notice[] = []): Record<string, unknown> {
  return Object.fromEntries(readConfigFile(Buffer.from(text), notices));
}

const urlsOf = (value: unknown): readonly string[] =>
  (value as readonly { readonly text: string }[]).map(({ text }) => text);

test("parses the value of each key as the type that the key has in etcd", () => {
  const cases: [string, Record<string, unknown>][] = [
    ["name: m1", { name: "m1" }],
    ["Name: m1\nHEARTBEAT-INTERVAL: 50", { name: "m1", "heartbeat-interval": 50 }],
    ["name: small\nNAME: large", { name: "small" }],
    ["pre-vote: no\nstrict-reconfig-check: Off", { "pre-vote": false, "strict-reconfig-check": false }],
    ["snapshot-count: 1e4\nmax-txn-ops: 0x80", { "snapshot-count": 10_000, "max-txn-ops": 128 }],
    ["grpc-keepalive-interval: 3000000000", { "grpc-keepalive-interval": 3000 }],
    ["initial-cluster-token: 12e4567", { "initial-cluster-token": "12e4567" }],
    ["log-outputs: [stderr, /var/log/etcd.log]", { "log-outputs": ["stderr", "/var/log/etcd.log"] }],
    ["experimental-snapshot-catch-up-entries: 7", { "experimental-snapshot-catchup-entries": 7 }],
    ["socket-options: { reuse-port: true }", { "socket-reuse-port": true }],
    ["self-signed-cert-validity: 0", {}],
    ["name:\nlisten-metrics-urls: ''\nhost-whitelist: ''\ncors:\nclient-transport-security:", {}],
  ];
  for (const [text, expected] of cases) assert.deepEqual(settingsOf(text), expected, text);
});

test("accepts a value whose type etcd would reject, if its meaning is unambiguous", () => {
  const cases: [string, Record<string, unknown>][] = [
    ["name: 007\ninitial-cluster-token: 1.50", { name: "007", "initial-cluster-token": "1.50" }],
    ["heartbeat-interval: '200'\npre-vote: 'false'", { "heartbeat-interval": 200, "pre-vote": false }],
    ["backend-batch-interval: 5s", { "backend-batch-interval": 5000 }],
    [
      "log-outputs: stdout\nhost-whitelist: [a, b]",
      { "log-outputs": ["stdout"], "host-whitelist": ["a", "b"] },
    ],
  ];
  for (const [text, expected] of cases) assert.deepEqual(settingsOf(text), expected, text);
});

test("reads security settings in all common spellings and YAML forms", () => {
  const cases: [string, Record<string, unknown>][] = [
    [
      "client-transport-security:\n  cert-file:\n  trusted-ca-file:\n  client-cert-auth: yes\n  auto-tls: false",
      { "client-cert-auth": true, "auto-tls": false },
    ],
    [
      "client-transport-security: &tls { client-cert-auth: on }\npeer-transport-security: { <<: *tls }",
      { "client-cert-auth": true, "peer-client-cert-auth": true },
    ],
    [
      "x-tls: &tls { Client-Cert-Auth: true }\nPEER-TRANSPORT-SECURITY: *tls",
      { "peer-client-cert-auth": true },
    ],
    [
      "client-transport-security: { allowed-cn: ['Doe, Jane', b] }",
      { "client-cert-allowed-cn": ["Doe, Jane", "b"] },
    ],
    ["client-transport-security: { allowed-cn: '' }", { "client-cert-allowed-cn": [""] }],
    ["client-transport-security: { allowed-cn: [~] }", { "client-cert-allowed-cn": [""] }],
    [
      "ClientTLSInfo: { CRLFile: c.crl }\npeertlsinfo: { crlfile: p.crl }",
      {
        "client-crl-file": "c.crl",
        "peer-crl-file": "p.crl",
      },
    ],
    [
      "PeerTLSInfo: { AllowedCN: 'Doe, Jane', AllowedHostname: '', CertFile: '' }",
      { "peer-cert-allowed-cn": ["Doe, Jane"] },
    ],
    // The flag's full name is also accepted as a key inside its section.
    ["peer-transport-security: { peer-client-cert-auth: true }", { "peer-client-cert-auth": true }],
  ];
  for (const [text, expected] of cases) assert.deepEqual(settingsOf(text), expected, text);
});

test("an unknown or misplaced key is an error if it concerns access control or cluster membership", () => {
  const cases: [string, RegExp][] = [
    [
      "client-transport-security: { client-cert-auht: true }",
      /^unknown key "client-transport-security.client-cert-auht" .*"client-cert-auth"/,
    ],
    [
      "peer-transport-security: { ca-file: ca.crt }",
      /^unknown key "peer-transport-security.ca-file" .*trusted-ca-file/,
    ],
    [
      "client-transport-securty: { client-cert-auth: true }",
      /^unknown key "client-transport-securty" .*"client-transport-security"/,
    ],
    ["client-cert-auth: true", /use client-transport-security.client-cert-auth instead$/],
    ["peer-cert-allowed-cn: [a]", /use peer-transport-security.allowed-cn instead$/],
    ["requireClientCert: true", /^unknown key "requireClientCert"/],
    ["security: { cert-file: c }", /^unknown key "security"/],
    [
      "etcd:\n  initial-cluster: a=http://a:2380",
      /^unknown key "etcd" .*"initial-cluster" has no effect inside it$/,
    ],
    ["initial-clustr: a=http://a:2380", /^unknown key "initial-clustr" .*"initial-cluster"/],
    ["initial_cluster_state: existing", /^unknown key "initial_cluster_state" .*"initial-cluster-state"/],
    ["ClientTLSInfo: { ClientCertAuth: true }", /set it in the section client-transport-security$/],
    ["PeerTLSInfo: { EmptyCN: true }", /^"PeerTLSInfo.EmptyCN" has no effect/],
    [
      "client-transport-security: [a]",
      /^invalid client-transport-security: expected a mapping of keys to values$/,
    ],
    [
      "client-crl-file: a\nClientTLSInfo: { CRLFile: b }",
      /^"ClientTLSInfo.CRLFile" and "client-crl-file" are the same setting but have different values$/,
    ],
  ];
  for (const [text, expected] of cases) {
    assert.throws(
      () => settingsOf(text),
      (error) => error instanceof ConfigError && expected.test(error.message),
      text,
    );
  }
});

test("an unknown key only causes a warning if it is empty or unrelated to access control and cluster membership", () => {
  const notices: Notice[] = [];
  const text = [
    "debug: false",
    "proxy-failure-wait: 5000",
    "log-package-levels:",
    "x-tls: &tls { client-cert-auth: true }",
    "x-ca: &ca /etc/ca.crt",
    "client-cert-auth: false",
    "peer-transport-security: { ca-file: }",
  ].join("\n");
  assert.deepEqual(settingsOf(text, notices), {});
  assert.deepEqual(
    notices.map(({ level, fields }) => [level, fields["key"]]),
    [
      ["warn", "client-cert-auth"],
      ["warn", "debug"],
      ["warn", "log-package-levels"],
      ["warn", "peer-transport-security.ca-file"],
      ["warn", "proxy-failure-wait"],
      ["warn", "x-ca"],
      ["warn", "x-tls"],
    ],
  );
});

test("rejects a value of the wrong type with Go's error message and the value", () => {
  const prefix = "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal ";
  const cases: [string, string][] = [
    [
      "heartbeat-interval: fast",
      'string into Go struct field configYAML.heartbeat-interval of type uint (it is "fast")',
    ],
    [
      "snapshot-count: -1",
      'number -1 into Go struct field configYAML.snapshot-count of type uint64 (it is "-1")',
    ],
    ["max-txn-ops: 1.5", 'number 1.5 into Go struct field configYAML.max-txn-ops of type uint (it is "1.5")'],
    ["name: { a: 1 }", "object into Go struct field configYAML.name of type string"],
    [
      "client-transport-security: { client-cert-auth: maybe }",
      'string into Go struct field configYAML.client-transport-security.client-cert-auth of type bool (it is "maybe")',
    ],
  ];
  for (const [text, expected] of cases)
    assert.throws(() => settingsOf(text), { message: prefix + expected }, text);
});

test("converts the scheme of a URL to lower case", () => {
  assert.deepEqual(
    urlsOf(settingsOf("listen-client-urls: HTTP://127.0.0.1:1, http://127.0.0.1:2")["listen-client-urls"]),
    ["http://127.0.0.1:1", "http://127.0.0.1:2"],
  );
});

test("every flag except --config-file has a key in the configuration file", () => {
  const named = new Set<string>();
  const collect = (keys: typeof fileKeys): void => {
    for (const key of keys.values()) {
      if (key.kind === "flag" || key.kind === "name") named.add(key.spec.name);
      else if (key.kind === "section") collect(key.keys);
    }
  };
  collect(fileKeys);
  assert.deepEqual(
    [...flagTable.keys()].filter((name) => !named.has(name)),
    ["config-file"],
  );
  assert.equal(findKey(fileKeys, "config-file"), undefined);
});
