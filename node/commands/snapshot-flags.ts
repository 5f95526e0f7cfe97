// The flags of `etcdlike snapshot status|restore` and of `etcdlike hashkv`, which are those of etcdutl, and
// `--root-password-file` and `--age-identity`.

import type { OfflineFlags } from "./offline-flags.ts";

export const statusFlags: OfflineFlags = {
  "write-out": { kind: "string", default: "simple", short: "w" },
  "age-identity": { kind: "string", default: "" },
};

export const hashFlags: OfflineFlags = { ...statusFlags, rev: { kind: "uint", default: "0" } };

export const restoreFlags: OfflineFlags = {
  ...statusFlags,
  "data-dir": { kind: "string", default: "" },
  "wal-dir": { kind: "string", default: "" },
  name: { kind: "string", default: "default" },
  "initial-cluster": { kind: "string", default: "default=http://localhost:2380" },
  "initial-cluster-token": { kind: "string", default: "etcd-cluster" },
  "initial-advertise-peer-urls": { kind: "string", default: "http://localhost:2380" },
  "skip-hash-check": { kind: "boolean", default: "false" },
  "bump-revision": { kind: "uint", default: "0" },
  "mark-compacted": { kind: "boolean", default: "false" },
  "root-password-file": { kind: "string", default: "" },
  // This sets the size of the memory map of a bbolt file. There is no such map here, so the flag has no effect.
  "initial-memory-map-size": { kind: "uint", default: "0" },
};
