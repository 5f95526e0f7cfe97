// The flags that release 0.2.0 accepted, by the commands that accepted them.

const s3 = "s3-endpoint s3-region s3-path-style";
const cluster = "endpoints cacert cert key trusted-ca-file cert-file key-file user password";
const etcdctl = `${cluster} cluster insecure-transport insecure-skip-tls-verify dial-timeout command-timeout keepalive-time keepalive-timeout`;
const member =
  "data-dir name initial-cluster initial-cluster-token initial-advertise-peer-urls bump-revision root-password-file";
const restore = `${member} write-out age-identity wal-dir skip-hash-check mark-compacted initial-memory-map-size`;
const reading = `${s3} timeline age-identity scratch-dir`;
const point = `${reading} to-time to-revision to-position`;
const stored = (words: string) => words.split(" ").map((word) => `snapshot ${word}`);

export const releasedFlags: readonly (readonly [commands: readonly string[], flags: string])[] = [
  [["snapshot status", "hashkv"], "write-out age-identity"],
  [["hashkv"], "rev"],
  [["snapshot restore"], restore],
  [
    stored("upload list verify fetch bootstrap salvage delete"),
    `${s3} ${member} compression age-recipient age-identity endpoints trusted-ca-file cert-file key-file user password ` +
      "scratch-dir sha256 revision hash cluster record reuse-before write-out out initial-cluster-state result-file",
  ],
  [stored("list verify fetch bootstrap"), "latest before"],
  [
    ["archive run"],
    `${s3} ${cluster} compression age-recipient listen window base-interval segment-interval`,
  ],
  [["archive status"], `${s3} write-out`],
  [["archive log"], `${reading} write-out prefix since until`],
  [["archive restore"], `${restore} ${point} out`],
  [["archive verify"], `${s3} age-identity`],
  [["archive rehearse"], `${point} ${cluster} result-file`],
  [["archive bootstrap"], `${restore} ${point} result-file initial-cluster-state`],
  [["undo"], `${reading} ${cluster} to-time to-revision prefix archive snapshot yes dry-run`],
  [["console"], `${etcdctl} listen listen-cert listen-key allow-writes snapshot age-identity scratch-dir`],
  [["usage", "top"], `${etcdctl} limit write-out`],
  [["usage"], "sort separator search glob"],
  [["check-peers"], "listen-url advertise-url cert-file key-file trusted-ca-file auto-tls timeout-seconds"],
  [["inspect"], "wal-dir result-file"],
  [["export-datadir"], "data-dir wal-dir out"],
  [["defrag"], "data-dir"],
];
