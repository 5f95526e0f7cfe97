// The flags of `etcdlike console`.

import { connectionFlags, connectionHelp } from "./connection-flags.ts";
import type { OfflineFlags } from "./offline-flags.ts";

export const consoleUsage = `Usage:
  etcdlike console [--endpoints URL,...] [--listen HOST:PORT] [--allow-writes] [options]
  etcdlike console --snapshot FILE [--listen HOST:PORT]

Serves a web console for a cluster of etcdlike or etcd, or for a snapshot file, until SIGTERM or SIGINT. Prints its URL on
standard output. On a loopback address, the URL has a random token that gives access. Any other address requires
--listen-cert and --listen-key, and then each user logs in with an etcd account.

Options:
  --listen HOST:PORT          address to listen on (default: 127.0.0.1:2390, or a free port if that one is in use)
  --allow-writes              allow users to edit, delete and undo
  --listen-cert, --listen-key FILE
                              serve HTTPS with this certificate and key, and require a login instead of the token
  --snapshot FILE             show a snapshot file, read-only
  --age-identity FILE, --scratch-dir DIR
                              same as for "etcdlike archive"

${connectionHelp}`;

const text = { kind: "string", default: "" } as const;
const toggle = { kind: "boolean", default: "false" } as const;

export const consoleFlags: OfflineFlags = {
  ...connectionFlags,
  ...{ listen: text, "listen-cert": text, "listen-key": text, "allow-writes": toggle },
  ...{ snapshot: text, "age-identity": text, "scratch-dir": text },
};
