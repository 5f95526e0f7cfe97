// The commands of etcd, etcdctl and etcdutl that etcdlike lacks, each with one line that names the alternative.

import { tokenize } from "../common/cli/flags.ts";
import { formatFlag } from "./command.ts";

const getEtcdctl = "etcdctl, which is in the member image and at https://github.com/etcd-io/etcd/releases";

const etcdctlOnly =
  "alarm auth check compact compaction downgrade elect endpoint lease lock make-mirror member move-leader role txn user";

const advice = new Map<string, string>([
  ...etcdctlOnly
    .split(" ")
    .map((word) => [word, `etcdlike has no ${word} command. Use ${getEtcdctl}`] as const),
  ...["gateway", "grpc-proxy"].map(
    (word) =>
      [
        word,
        `etcdlike has no ${word} command. Run etcd's own "etcd ${word} start" with the same flags: it works in front of etcdlike members.`,
      ] as const,
  ),
  [
    "snapshot save",
    'etcdlike has no snapshot save command. Use "etcdlike snapshot upload FILE --endpoints URL".',
  ],
  [
    "migrate",
    "etcdlike's store has no storage version to migrate. For an older etcd, create an etcd data directory with: " +
      "etcdlike export-datadir --data-dir DIR --out NEW-DIR, and then run: etcdutl migrate --data-dir NEW-DIR",
  ],
]);

/** Returns the alternative if `argv` names a missing command. As in etcdctl, connection flags may precede the name. */
export async function adviceFor(argv: readonly string[]): Promise<string | undefined> {
  // The connection flags load the gRPC library, which most command lines do not need.
  if (!argv.some((word) => advice.has(word) || word === "save" || word === "defrag")) return undefined;
  const flags = { ...(await import("./connection.ts")).connectionFlags, ...formatFlag };
  const tokens = tokenize(argv, flags);
  const [first = "", second] = tokens
    .filter((token) => token.kind !== "option" || !Object.hasOwn(flags, token.name))
    .map((token) => (token.kind === "positional" ? token.value : ""));
  if (
    first === "defrag" &&
    tokens.some((token) => token.kind === "option" && /^(endpoints|cluster)$/.test(token.name))
  )
    return `etcdlike defrag works on the --data-dir of a stopped member. For a running member, use ${getEtcdctl}`;
  return advice.get(first) ?? advice.get(`${first} ${second}`);
}
