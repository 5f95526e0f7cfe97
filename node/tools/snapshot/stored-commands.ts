// The commands `snapshot list|fetch|bootstrap|delete`, and helpers that they share with verify-commands.ts.

import { join } from "node:path";
import type { Flags } from "../../common/cli/flags.ts";
import {
  type Command,
  type Context,
  fail,
  formatFlag,
  ignoredFlags,
  printed,
  wantsJson,
} from "../command.ts";
import { serverOf, storageFlags, storageHelp } from "../object-store/flags.ts";
import { locationIn, openStore, parseDir, parseLocation } from "../object-store/location.ts";
import { type ArtifactStore, uriOf } from "../object-store/store.ts";
import { latestVerified, listSnapshots } from "./catalog.ts";
import { bootstrapMember } from "./first-member.ts";
import {
  firstMemberFlags,
  firstMemberOf,
  identitiesOf,
  identityFlag,
  loginCheckFlag,
  packingFlags,
} from "./flags.ts";
import { snapshotJson, snapshotTable } from "./list-output.ts";
import { removeManifest } from "./manifest.ts";
import { resultFlag, withJsonResult } from "./result.ts";
import { digestFault, fetchTo, hashCheckOf } from "./verify.ts";

export const locationHelp = `LOCATION is the snapshot file: s3://BUCKET/KEY or a local path. The result is one line of JSON.\n${storageHelp}`;

/** Flags that each of the 7 commands for stored snapshots still accepts, for compatibility with release 0.2.0. */
export const legacyFlags: Flags = {
  ...{ ...storageFlags, ...packingFlags, ...identityFlag, ...firstMemberFlags, ...formatFlag, ...resultFlag },
  ...ignoredFlags(
    "endpoints trusted-ca-file cert-file key-file user password scratch-dir sha256 revision hash",
  ),
  ...ignoredFlags("cluster reuse-before out initial-cluster"),
  ...{ ...loginCheckFlag, record: { help: "" } },
};

export const selectionFlags: Flags = {
  sha256: { value: "HEX", help: "expected SHA-256 checksum of the snapshot file" },
  latest: { help: "treat LOCATION as a folder, and use its newest verified snapshot" },
  before: {
    value: "TIME",
    help: "with --latest, only snapshots taken before TIME, such as 2026-03-10T02:00:00Z",
  },
  cluster: {
    value: "NAME",
    variable: "ETCDLIKE_CLUSTER",
    help: "cluster name that manifests record and --latest filters by",
  },
};

export const list: Command = {
  synopsis: "FOLDER [flags]",
  summary: "Lists the snapshots in a folder, oldest first, with the details from their manifests.",
  details: `FOLDER is s3://BUCKET[/PREFIX] or a local directory.\n${storageHelp}`,
  wordCount: [1, 1],
  flags: { ...formatFlag, ...storageFlags },
  ignores: { ...legacyFlags, ...selectionFlags },
  async run({ given, words: [dir = ""] }) {
    const format = wantsJson(given) ? snapshotJson : snapshotTable;
    return printed(format(await listSnapshots(await openStore(parseDir(dir, serverOf(given))))));
  },
};

export const fetchCommand: Command = {
  synopsis: "LOCATION --out FILE [flags]",
  summary: "Downloads a snapshot as it is stored.",
  details: locationHelp,
  wordCount: [1, 1],
  flags: {
    out: { value: "FILE", help: "path to write the snapshot to" },
    ...selectionFlags,
    ...resultFlag,
    ...storageFlags,
  },
  ignores: legacyFlags,
  run: withJsonResult(async (context) => {
    const { store, sha256, artifact } = await selectSnapshot(context);
    const digest = await fetchTo(store, context.given.required("out"));
    const fault = digestFault(digest, sha256);
    return { artifact: { ...artifact, ...digest }, ...(fault && { error: fault.message }) };
  }),
};

export const bootstrapCommand: Command = {
  synopsis: "LOCATION --data-dir DIR --name NAME --initial-advertise-peer-urls URL [flags]",
  summary: "Restores a stored snapshot for a single member, unless its data directory already contains data.",
  details: locationHelp,
  wordCount: [1, 1],
  flags: { ...firstMemberFlags, ...selectionFlags, ...identityFlag, ...resultFlag, ...storageFlags },
  ignores: legacyFlags,
  run: withJsonResult(async (context) => {
    checkSelection(context);
    let chosen: ChosenSnapshot | undefined;
    const member = { ...firstMemberOf(context), identities: identitiesOf(context) };
    // The storage is accessed only if a restore is needed, so a member can restart while the storage is unreachable.
    const result = await bootstrapMember(member, async (dir) => {
      const path = join(dir, "artifact.db");
      chosen = await selectSnapshot(context);
      const digest = await fetchTo(chosen.store, path);
      const fault = digestFault(digest, chosen.sha256);
      if (fault !== undefined) throw new Error(`the artifact is rejected: ${fault.message}`);
      return { path, digest, hashCheck: hashCheckOf(chosen.sha256 !== undefined) };
    });
    return context.given.isSet("latest") && chosen ? { ...result, artifact: chosen.artifact } : result;
  }),
};

export const deleteCommand: Command = {
  synopsis: "LOCATION [flags]",
  summary: "Deletes a snapshot and its manifest.",
  details: locationHelp,
  wordCount: [1, 1],
  flags: { ...resultFlag, ...storageFlags },
  ignores: legacyFlags,
  run: withJsonResult(async (context) => {
    const { store, artifact } = await selectSnapshot(context);
    await store.remove({ isPermanent: true });
    await removeManifest(store);
    return { artifact };
  }),
};

interface ChosenSnapshot {
  readonly store: ArtifactStore;
  readonly sha256: string | undefined;
  /** With --latest, `name` is the chosen file's path relative to the directory. */
  readonly artifact: { readonly uri: string; readonly name?: string };
}

function checkSelection({ given }: Context): void {
  if (!given.isSet("latest") && given.value("before") !== undefined) fail("--before needs --latest");
}

/** Returns the snapshot that the arguments name, directly or with --latest. */
export async function selectSnapshot(context: Context): Promise<ChosenSnapshot> {
  checkSelection(context);
  const { given } = context;
  const [text, sha256] = [context.words[0] ?? "", given.value("sha256")];
  if (!given.isSet("latest")) {
    const location = parseLocation(text, serverOf(given));
    return { store: await openStore(location), sha256, artifact: { uri: uriOf(location) } };
  }
  const choice = { cluster: given.value("cluster"), beforeMs: given.timeMs("before") };
  const location = parseDir(text, serverOf(given));
  const dir = await openStore(location);
  const { name, manifest } = latestVerified(await listSnapshots(dir), choice);
  const artifact = { uri: uriOf(locationIn(location, name)), name };
  return { store: dir.extendedBy(name), sha256: sha256 ?? manifest.sha256, artifact };
}
