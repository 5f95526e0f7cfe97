// Realistic configuration files, with the settings that they produce. A unit test checks etcdlike against this table,
// and the conformance suite checks a real etcd.

/** The settings as in etcd's startup log line. Settings at their default are omitted. */
export type Effect = Readonly<Record<string, unknown>>;

export interface ConfigFileCase {
  readonly name: string;
  readonly file: string | Uint8Array;
  readonly effect: Effect | "rejected";
  /** The result in a real etcd if it differs, and the reason for the difference. */
  readonly etcd?: { readonly effect: Effect | "rejected"; readonly reason: string };
}

type Row = readonly [name: string, file: string | Uint8Array, effect: Effect | "rejected"];

const a: Effect = { name: "a" };
const secured = (part: Effect = {}): Effect => ({
  cert: "c.crt",
  key: "k.key",
  "trusted-ca": "",
  auth: false,
  crl: "",
  ...part,
});

/** The layout of the sample file that comes with etcd: it has every section, and most values are empty. */
const sample = `# Human-readable name for this member.
name: 'default'
data-dir:
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:2380
listen-client-urls: http://localhost:2379
max-snapshots: 5
max-wals: 5
cors:
initial-advertise-peer-urls: http://localhost:2380
advertise-client-urls: http://localhost:2379
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
proxy-read-timeout: 0
client-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
peer-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
`;
const ofSample: Effect = { "auto-compaction-retention": "1h0m0s" };

const longCluster = `a=http://localhost:2380,${Array.from({ length: 500 }, (_, i) => `m${1000 + i}=http://m${i}.example:2380`).join()}`;

/** Files that this member and etcd read in the same way. */
const alike: readonly Row[] = [
  ["etcd's sample", sample, ofSample],
  ["CRLF line endings", sample.replaceAll("\n", "\r\n"), ofSample],
  ["a byte-order mark", `\ufeff${sample}`, ofSample],
  ["UTF-16", Buffer.from(`\ufeff${sample}`, "utf16le"), ofSample],
  ["big-endian UTF-16", Buffer.from(`\ufeff${sample}`, "utf16le").swap16(), ofSample],
  ["an empty file", "", {}],
  ["only comments", "# name: a\n  # name: b\n", {}],
  ["JSON", '{"name": "a", "snapshot-count": 5}', { ...a, "snapshot-count": 5 }],
  ["several documents", "---\nname: a\n---\nname: b\n", a],
  ["a directive", "%YAML 1.1\n---\nname: a\n", a],
  [
    "a comment after a value",
    "name: a # b\ninitial-cluster-token: b#c",
    { ...a, "initial-cluster-token": "b#c" },
  ],
  ["keys in capitals", "Name: a\nHEARTBEAT-INTERVAL: 50", { ...a, "heartbeat-interval": "50ms" }],
  ["a key twice", "snapshot-count: 7\nname: a\nsnapshot-count: 5", { ...a, "snapshot-count": 5 }],
  ["keys and values in quotes", "'name': \"a\"", a],
  ["tags", "name: !!str 5\nsnapshot-count: !!int 5", { name: "5", "snapshot-count": 5 }],
  ["escapes", 'name: "caf\\u00e9\\x21"', { name: "café!" }],
  ["non-ASCII letters", "name: été-名", { name: "été-名" }],
  [
    "yes, no, on and off",
    "pre-vote: no\nforce-new-cluster: off\ninitial-election-tick-advance: Yes",
    { "pre-vote": false },
  ],
  [
    "octal and hexadecimal numbers",
    "snapshot-count: 010\nmax-request-bytes: 0x100000",
    { "snapshot-count": 8, "max-request-bytes": 1_048_576 },
  ],
  [
    "numbers with an exponent or underscores",
    "snapshot-count: 1e3\nquota-backend-bytes: 8_589_934_592",
    { "snapshot-count": 1000, "quota-backend-bytes": 8_589_934_592 },
  ],
  [
    "a string that looks like an overflowing number",
    "initial-cluster-token: 12e4567",
    { "initial-cluster-token": "12e4567" },
  ],
  [
    "null in all its forms",
    "name: a\nsnapshot-count: null\ncors: ~\nhost-whitelist:\nlisten-metrics-urls: ''",
    a,
  ],
  ["an empty retention", "auto-compaction-retention: ''", {}],
  ["a retention in quotes", 'auto-compaction-retention: "8h"', { "auto-compaction-retention": "8h0m0s" }],
  [
    "revisions as a duration",
    "auto-compaction-mode: revision\nauto-compaction-retention: 5m",
    { "auto-compaction-mode": "revision", "auto-compaction-retention": "5m0s" },
  ],
  [
    "a multi-line string",
    `name: a\ninitial-cluster:\n  a=http://localhost:2380,\n  b=http://b:2380`,
    { ...a, "initial-cluster": " b=http://b:2380,a=http://localhost:2380" },
  ],
  [
    "unindented continuation lines",
    'name: a\ninitial-cluster-token: "b\nc"\nlog-outputs: [\nstderr\n]\nsnapshot-count: 5',
    { ...a, "initial-cluster-token": "b c", "snapshot-count": 5 },
  ],
  ["a very long line", `name: a\ninitial-cluster: ${longCluster}`, { ...a, "initial-cluster": longCluster }],
  ["lists over several lines", "name: a\nlog-outputs:\n- stderr\n- stdout\n", a],
  [
    "a scheme in capitals",
    "listen-client-urls: HTTP://127.0.0.1:2379",
    { "listen-client-urls": ["http://127.0.0.1:2379"] },
  ],
  [
    "several URLs",
    "listen-client-urls: 'http://127.0.0.1:2379, http://127.0.0.1:3379'",
    { "listen-client-urls": ["http://127.0.0.1:2379", "http://127.0.0.1:3379"] },
  ],
  ["names of old releases", "name: a\ndebug: false\nproxy-failure-wait: 5000\nlog-package-levels:", a],
  [
    "a section from an anchor",
    "x-tls: &tls {cert-file: c.crt, key-file: k.key}\nclient-transport-security: *tls",
    { "client-tls": secured() },
  ],
  [
    "a merged section",
    "client-transport-security: &tls\n  cert-file: c.crt\n  key-file: k.key\n  client-cert-auth: yes\n  trusted-ca-file: c.crt\npeer-transport-security:\n  <<: *tls\n  client-cert-auth: no",
    {
      "client-tls": secured({ auth: true, "trusted-ca": "c.crt" }),
      "peer-tls": secured({ "trusted-ca": "c.crt" }),
    },
  ],
  [
    "a section in capitals",
    "CLIENT-TRANSPORT-SECURITY: {Cert-File: c.crt, KEY-FILE: k.key}\nclienttlsinfo: {crlfile: r.crl}",
    { "client-tls": secured({ crl: "r.crl" }) },
  ],
  ["socket-options", "name: a\nsocket-options: {reuse-port: true, reuse-address: true}", a],
  ["bytes that are not UTF-8", Buffer.from("name: caf\xe9", "latin1"), "rejected"],
  ["a control character", "name: a\u0007", "rejected"],
  ["a tab before a key", "client-transport-security:\n\tauto-tls: true", "rejected"],
  ["an open bracket", "name: [a", "rejected"],
  ["an undefined alias", "name: *a", "rejected"],
  ["a list of keys", "- name: a", "rejected"],
  ["ini instead of YAML", "name=a\ndata-dir=b", "rejected"],
  ["a word for a number", "heartbeat-interval: fast", "rejected"],
  ["a number for a boolean", "pre-vote: 2", "rejected"],
  ["a fraction for a count", "snapshot-count: 1.5", "rejected"],
  ["a negative count", "snapshot-count: -1", "rejected"],
  ["a template that was never filled in", "name: {{ inventory_hostname }}", "rejected"],
  ["a URL without a port", "listen-client-urls: http://127.0.0.1", "rejected"],
  ["a host name to listen on", "listen-client-urls: http://a.example:2379", "rejected"],
  ["an invalid cluster state", "initial-cluster-state: joining", "rejected"],
  [
    "one setting by two names",
    "max-learners: 2\nwarning-apply-duration: 5\nexperimental-warning-apply-duration: 6",
    "rejected",
  ],
];

/** etcdlike accepts these files, because each value is unambiguous and earlier releases accepted it. */
const rejectedByEtcd = "etcd rejects the type";
const lenient: readonly Row[] = [
  ["numbers in quotes", "snapshot-count: '5'", { "snapshot-count": 5 }],
  ["a quoted boolean", "pre-vote: 'false'", { "pre-vote": false }],
  ["a duration as text", "name: a\ngrpc-keepalive-min-time: 5s", a],
  ["a name of digits", "name: 007", { name: "007" }],
  [
    "a list where a string is expected",
    "listen-client-urls:\n- http://127.0.0.1:2379",
    { "listen-client-urls": ["http://127.0.0.1:2379"] },
  ],
  ["a string where a list is expected", "name: a\nlog-outputs: stderr", a],
  ["a retention without quotes", "auto-compaction-retention: 1", { "auto-compaction-retention": "1h0m0s" }],
  ["an empty section of peers", "name: a\npeer-transport-security:", a],
];

const ignoredByEtcd = "etcd ignores the key, and then leaves access open or bootstraps a separate cluster";
const strict: readonly Row[] = [
  ["a misspelt section", "client-transport-securty: {client-cert-auth: true}", {}],
  ["a misspelt key in a section", "client-transport-security: {client-cert-auht: true}", {}],
  ["a key of etcd 2 in a section", "name: a\npeer-transport-security: {ca-file: c.crt}", a],
  ["a key outside its section", "name: a\nclient-cert-auth: true", a],
  ["underscores for dashes", "initial_cluster_state: existing", {}],
  ["keys inside an unknown section", "etcd:\n  initial-cluster: a=http://a:2380", {}],
];

export const configFileCases: readonly ConfigFileCase[] = [
  ...alike.map(([name, file, effect]) => ({ name, file, effect })),
  ...lenient.map(([name, file, effect]) => ({
    name,
    file,
    effect,
    etcd: { effect: "rejected", reason: rejectedByEtcd } as const,
  })),
  ...strict.map(([name, file, effect]) => ({
    name,
    file,
    effect: "rejected" as const,
    etcd: { effect, reason: ignoredByEtcd },
  })),
  {
    name: "a key of the peers' section by the name of its flag",
    file: "peer-transport-security: {cert-file: c.crt, key-file: k.key, trusted-ca-file: c.crt, peer-client-cert-auth: true}",
    effect: { "peer-tls": secured({ auth: true, "trusted-ca": "c.crt" }) },
    etcd: {
      effect: { "peer-tls": secured({ "trusted-ca": "c.crt" }) },
      reason:
        "Kubernetes guides use this key; etcd requires certificates anyway, because a trusted CA is set",
    },
  },
  {
    name: "concatenated files, each with its byte-order mark",
    file: "name: a\n\ufeffsnapshot-count: 5",
    effect: { ...a, "snapshot-count": 5 },
    etcd: { effect: a, reason: "etcd treats the mark as part of the key, and ignores that key" },
  },
];
