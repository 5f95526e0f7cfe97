// The command `archive run`, which is the archiver's process.

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { MemberClient } from "../../../common/etcd-client/member-client.ts";
import { hexId } from "../../../lib/ids.ts";
import { resolvableFirst } from "../../../lib/net/lookup.ts";
import { realClock } from "../../../observe/real-clock.ts";
import { fail, listenAddressOf, printed } from "../../command.ts";
import { connectionFlags, connectionOf, warnOfSeparateClusters } from "../../connection.ts";
import { packingFlags, packingOf } from "../../snapshot/flags.ts";
import { withJsonResult } from "../../snapshot/result.ts";
import { etcdFlags, etcdMemberOf } from "../etcd/flags.ts";
import { WalSource } from "../etcd/wal-source.ts";
import { serviceConnection } from "../source/connection.ts";
import { Archiver } from "../write/archiver.ts";
import { segmentLimitIn } from "../write/bases.ts";
import { type ArchiveContext, withArchive } from "./flags.ts";
import { limitMemory } from "./memory.ts";
import { serveStatus } from "./status-server.ts";

/** After a signal, the archiver has this long to store its buffered entries. Kubernetes' grace period is 30 s. */
const shutdownMs = 20_000;

/** The connection flags without --cluster, whose member list would go stale while the archiver runs. */
const { cluster: _, ...fixedConnectionFlags } = connectionFlags;

export const run = withArchive({
  synopsis: "LOCATION --endpoints URL,... [--etcd-data-dir DIR] [flags]",
  summary: "Archives base snapshots and all committed Raft entries, until SIGTERM or SIGINT.",
  details: `It exits with 0 only if it has stored all entries, and has found them in the archive.
Requires the root role. For etcd, run one archiver beside each member, with its --etcd-data-dir and its endpoint.`,
  flags: {
    window: { value: "DURATION", default: "7d", help: "recovery window; older data is deleted" },
    "base-interval": { value: "DURATION", default: "24h", help: "time between base snapshots" },
    "segment-interval": {
      value: "DURATION",
      default: "3s",
      help: "longest time that an entry waits for its upload",
    },
    listen: { value: "[HOST]:PORT", help: "serve /metrics and /status over HTTP" },
    "adopt-cluster": {
      value: "ID",
      variable: "ETCDLIKE_ADOPT_CLUSTER",
      help: "archive this cluster although the location belongs to another",
    },
    ...etcdFlags,
    ...packingFlags,
    "require-encryption": {
      variable: "ETCDLIKE_REQUIRE_ENCRYPTION",
      help: "reject a location in object storage without --age-recipient",
    },
    ...fixedConnectionFlags,
  },
  async run(context) {
    const { given, archive, log } = context;
    checkEncryption(context);
    const connection = connectionOf(given);
    const { endpoints, access } = connection;
    // Fail at startup on a malformed endpoint or an unreadable certificate, instead of retrying.
    for (const endpoint of endpoints) new MemberClient(endpoint, access).close();
    void warnOfSeparateClusters(context, connection);
    limitMemory();
    const ending = Promise.withResolvers<Error | undefined>();
    const time = { ...realClock, wallMs: Date.now };
    const etcd = await etcdMemberOf(given, connection, time);
    const local = etcd && new WalSource(etcd, log);
    const archiver = new Archiver({
      archive,
      endpoints,
      ranked: resolvableFirst,
      connect: (endpoint) => local?.connect() ?? serviceConnection(new MemberClient(endpoint, access)),
      traits: local,
      adoptedCluster: given.parsed("adopt-cluster", "a cluster ID in hexadecimal", (text) =>
        /^[0-9a-f]{1,16}$/i.test(text) ? hexId(BigInt(`0x${text}`)) : undefined,
      ),
      time,
      newId: () => randomBytes(16).toString("hex"),
      packing: await packingOf(context),
      windowMs: given.durationMs("window", "1s"),
      baseIntervalMs: given.durationMs("base-interval", "1s"),
      segmentIntervalMs: given.durationMs("segment-interval", "0.1s"),
      segmentLimit: segmentLimitIn(context.location),
      log,
      onRejected: ending.resolve,
    });
    const address = listenAddressOf(given);
    if (address !== undefined) await serveStatus(address, () => archiver.state);
    const stopping = new AbortController();
    for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => ending.resolve(undefined));
    const timedOut = ending.promise.then(async (error) => {
      if (error !== undefined) log.error("cannot go on", { error: error.message });
      log.info("stopping; storing the remaining entries");
      stopping.abort();
      await sleep(shutdownMs);
      return archiver.unstoredError(`the storage has not accepted them within ${shutdownMs / 1000} s`);
    });
    // The polls go on while the archiver stores its last entries.
    const polling = new AbortController();
    etcd?.run(polling.signal).catch(ending.resolve);
    const unfinished = await Promise.race([archiver.run(stopping.signal), timedOut]);
    polling.abort();
    if (unfinished !== undefined) log.error("stopped with a failure", { error: unfinished.message });
    const error = (await ending.promise) ?? unfinished;
    return error === undefined ? printed() : withJsonResult(() => Promise.reject(error))(context);
  },
});

/** Files in a directory are private, but the readers of a bucket are unknown here. */
function checkEncryption({ given, location, uri }: ArchiveContext): void {
  if (!given.isSet("require-encryption") || location.scheme === "file" || given.has("age-recipient")) return;
  fail(
    `everyone who can read ${uri} could read all of etcd's data: create a key with "age-keygen -o key.txt", and pass its ` +
      "public key in --age-recipient. To archive without encryption, set ETCDLIKE_REQUIRE_ENCRYPTION=false",
  );
}
