// The flags of `etcdlike usage` and `etcdlike top`.

import { connectionFlags, connectionHelp } from "./connection-flags.ts";
import type { OfflineFlags } from "./offline-flags.ts";

export const usageHelp = `Usage:
  etcdlike usage [PREFIX] [--sort size|key] [--separator CHAR] [options]
  etcdlike usage [PREFIX] (--search TEXT | --glob PATTERN) [options]

Lists the keys and prefixes directly below PREFIX, with their key counts, live bytes and bytes of history, or searches the
keys below PREFIX. The member does the work, and covers only the keys that the user may read. etcd does not support this.

Keys are printed with backslashes, control characters and invalid UTF-8 escaped. PREFIX, CHAR and TEXT accept these escapes.

Options:
  --sort size|key             largest first, with a total and the largest keys at any depth; or in key order (default "size")
  --separator CHAR            the byte that ends a prefix (default "/")
  --search TEXT               list the keys that contain TEXT
  --glob PATTERN              list the keys that match: * matches any bytes, ? matches one, and \\ escapes the next
  --limit N                   the most rows: up to 1000 by size, and otherwise up to 100000 (default 20)
  -w, --write-out table|json  output format (default "table")

${connectionHelp}`;

export const topHelp = `Usage:
  etcdlike top [--cluster] [options]

Lists the busiest clients and prefixes, the most rewritten keys, the largest written values and the slow watchers of the last
four to five minutes. Each member counts the requests that it receives, so name all members or pass --cluster. The exit code
is 3 if only some members respond. etcd does not support this.

A user without the root role sees only the keys that it may read, and its own requests and watchers.

Options:
  --limit N                   the most rows of each list, up to 100 (default 10)
  -w, --write-out table|json  output format (default "table")

${connectionHelp}`;

const text = { kind: "string", default: "" } as const;

export const topFlags: OfflineFlags = {
  ...connectionFlags,
  limit: text,
  "write-out": { kind: "string", default: "table", short: "w" },
};

export const usageFlags: OfflineFlags = {
  ...topFlags,
  sort: { kind: "string", default: "size" },
  separator: { kind: "string", default: "/" },
  search: text,
  glob: text,
};
