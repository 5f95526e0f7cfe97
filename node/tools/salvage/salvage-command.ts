// The command `snapshot salvage`. It writes the recovered store as a snapshot, and restores that like any other.

import { createReadStream, existsSync, realpathSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { AuthRecords } from "../../core/auth/auth-records.ts";
import { root } from "../../core/auth/requester.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { nodeDisk, withoutSyncs } from "../../storage/disk.ts";
import type { Command, Context } from "../command.ts";
import { writeBuckets, writeNewFile } from "../datadir/export-data-dir.ts";
import { nearestDirectory } from "../datadir/snapshot-restore.ts";
import { digestOf } from "../snapshot/digest.ts";
import { bootstrapMember } from "../snapshot/first-member.ts";
import { firstMemberFlags, firstMemberOf } from "../snapshot/flags.ts";
import { type Result, resultFlag, withJsonResult } from "../snapshot/result.ts";
import { legacyFlags } from "../snapshot/stored-commands.ts";
import type { Loss } from "./rebuild.ts";
import { withSalvagedStore } from "./salvage.ts";

/** The least increase of the revision after a loss. It is above the number of writes that a WAL can have lost. */
const lossBump = 1_000_000_000;
/** The result must fit into a termination message, so it has only the beginning of the first losses. */
const [shownLossesMax, shownCharsMax] = [3, 200];

export const salvageCommand: Command = {
  synopsis: "DIR --data-dir DIR --name NAME --initial-advertise-peer-urls URL [flags]",
  summary:
    "Creates a single-member cluster's data directory from that of a stopped member, which may be damaged.",
  details: `Does not modify DIR, and does nothing if --data-dir already contains data. Logs everything that is lost.
The result is one line of JSON.`,
  wordCount: [1, 1],
  flags: {
    ...firstMemberFlags,
    "wal-dir": { value: "DIR", help: "WAL directory of the stopped member (default: member/wal in DIR)" },
    "accept-loss": {
      help: `continue although data is lost, and increase the revision by at least ${lossBump}`,
    },
    ...resultFlag,
  },
  ignores: legacyFlags,
  run: withJsonResult(runSalvage),
};

async function runSalvage(context: Context): Promise<Result> {
  const { given, log, words, write } = context;
  const [member, from, walDir] = [firstMemberOf(context), words[0] ?? "", given.value("wal-dir")];
  for (const source of [from, walDir ?? from]) rejectOverlap({ source, target: member.dataDir });
  const initialCluster = given.value("initial-cluster")?.split(",") ?? [];
  if (initialCluster.some((one) => !one.startsWith(`${member.name}=`)))
    log.warn(
      "ignoring the other members in --initial-cluster: salvage on one member only, and add the others to it",
    );
  const lost = { count: 0, first: [] as string[] };
  const onLoss = ({ kind, key, revision, text }: Loss): void => {
    const name = key && keyText(key);
    // The logger drops lines when its reader is slow, and this list must be complete.
    write(
      2,
      `${JSON.stringify({ level: "warn", msg: "data is lost", kind, key: name, revision, details: text })}\n`,
    );
    const shown = name === undefined ? text : `key ${name.slice(0, shownCharsMax / 2)}: ${text}`;
    if (lost.count++ < shownLossesMax) lost.first.push(shown.slice(0, shownCharsMax));
  };
  const result = await bootstrapMember(member, async (scratchDir) => {
    const path = join(scratchDir, "snapshot.db");
    await withSalvagedStore({ from, walDir, scratchDir, onLoss }, ({ backend, store }, basis) => {
      const { currentRevision: revision, compactRevision } = store;
      log.info("read the member's data", { basis, revision, "compact-revision": compactRevision });
      if (lost.count > 0 && !given.isSet("accept-loss")) {
        throw new Error(
          `data is lost (${lost.first.join("; ")}). The log lists all ${lost.count} losses. Nothing was created: ` +
            "use another member or a backup, or accept the loss with --accept-loss (on Kubernetes, survivor.acceptLoss)",
        );
      }
      const auth = new AuthRecords(backend);
      const hasRoot =
        !auth.isEnabled || auth.user(root)?.password.length || auth.user(root)?.options?.noPassword;
      if (lost.count > 0 && !hasRoot && member.rootPassword === undefined)
        throw new Error("the user root is lost: set a new password with --root-password-file");
      writeNewFile(withoutSyncs(nodeDisk), path, (file) => writeBuckets(backend, file));
    });
    const overrides = { bumpRevision: Math.max(member.bumpRevision, lost.count > 0 ? lossBump : 0) };
    return { path, digest: await digestOf(createReadStream(path)), hashCheck: "ifPresent", overrides };
  });
  return lost.count === 0 ? result : { ...result, lost };
}

function rejectOverlap({ source, target }: { readonly source: string; readonly target: string }): void {
  if (!existsSync(source)) return;
  const parent = nearestDirectory(resolve(target));
  const [one, other] = [realpathSync(source), join(realpathSync(parent), relative(parent, resolve(target)))];
  if (`${one}/`.startsWith(`${other}/`) || `${other}/`.startsWith(`${one}/`))
    throw new Error(
      `--data-dir ${target} overlaps with ${source}, which must not change: choose another directory`,
    );
}
