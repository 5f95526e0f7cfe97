// The flags that the snapshot and archive commands share. The functions throw UsageError for an invalid value, and the
// file system's error for an unreadable file.

import { type Arguments, checkedText, type Flags } from "../../common/cli/flags.ts";
import { isLineage, type Lineage, lineageMax } from "../../common/lineage.ts";
import { defaultBumpRevision, startRevisionAt, startRevisionVariable } from "../../common/start-revision.ts";
import { parseInitialCluster } from "../../config/member-config.ts";
import { parseUrls } from "../../config/values.ts";
import { checkRecipients, parseIdentities } from "../../lib/age.ts";
import { readTextFile } from "../../lib/text/text-file.ts";
import { type Context, fail, formatFlag, uintOf } from "../command.ts";
import type { RestoreOptions } from "../datadir/snapshot-restore.ts";
import type { FirstMemberOptions } from "./first-member.ts";
import { compressions, type Packing } from "./packing.ts";

export const identityFlag: Flags = {
  "age-identity": {
    value: "FILE",
    help: "file with the age private key (env: ETCDLIKE_AGE_IDENTITY, which holds the key itself)",
  },
};

export function identitiesOf({ given, environment }: Context): readonly string[] {
  const [path, text] = [given.value("age-identity"), environment["ETCDLIKE_AGE_IDENTITY"]];
  if (path !== undefined) return parseIdentities(readTextFile(path, { isAscii: true }), path);
  return text ? parseIdentities(text, "ETCDLIKE_AGE_IDENTITY") : [];
}

export const packingFlags: Flags = {
  compression: { value: compressions.join("|"), default: "none", help: "compression of new files" },
  "age-recipient": { value: "KEY", help: "encrypt new files to this age public key; may be repeated" },
};

export async function packingOf({ given, log }: Context): Promise<Packing> {
  const compression = given.choice("compression", compressions) ?? fail("--compression is empty");
  // An empty value, as from an unset variable, is rejected instead of turning the encryption off.
  const recipients = given.list("age-recipient").flatMap((text) => text.split(",").map((one) => one.trim()));
  for (const warning of await checkRecipients(recipients).catch(({ message }) => fail(message)))
    log.warn(warning);
  return { compression, recipients };
}

export const loginCheckFlag: Flags = {
  "check-login": {
    variable: "ETCDLIKE_CHECK_LOGIN",
    help: "report in loginProblem if the restored cluster would reject --user",
  },
};

const passwordHelp = "file with a new password for the root user";

const memberFlags = {
  "data-dir": { value: "DIR", help: "data directory to create" },
  name: { value: "NAME", help: "name of this member" },
  "initial-advertise-peer-urls": { value: "URLS", help: "peer URLs of this member" },
  "initial-cluster-token": { value: "TOKEN", default: "etcd-cluster", help: "token of the new cluster" },
  "bump-revision": { value: "N", help: "increase the revision by N" },
} satisfies Flags;

/** The flags for the member's name and peer URLs, with etcdutl's defaults. */
export const defaultMemberFlags: Flags = {
  name: { ...memberFlags.name, default: "default" },
  "initial-advertise-peer-urls": {
    ...memberFlags["initial-advertise-peer-urls"],
    default: "http://localhost:2380",
  },
};

export const restoreFlags: Flags = {
  ...memberFlags,
  ...defaultMemberFlags,
  "data-dir": { value: "DIR", help: "data directory to create (default: NAME.etcd)" },
  "wal-dir": { value: "DIR", help: "WAL directory (default: member/wal in the data directory)" },
  "initial-cluster": {
    value: "NAME=URL,...",
    default: "default=http://localhost:2380",
    help: "all members of the new cluster",
  },
  "mark-compacted": {
    help: "mark all revisions before the new one as compacted; required with --bump-revision",
  },
  "skip-hash-check": {
    help: "skip the integrity hash check; required for a file copied from a data directory",
  },
  "root-password-file": { value: "FILE", help: `${passwordHelp}; the old password is not required` },
};

/** etcdutl accepts these flags for a restore. etcdlike has no bbolt memory map for --initial-memory-map-size. */
export const ignoredByRestore: Flags = {
  ...formatFlag,
  "initial-memory-map-size": { value: "BYTES", help: "" },
};

export function restoreOptionsOf({ given, log, isEtcdutl }: Context): Omit<RestoreOptions, "path"> {
  const text = (name: string) => given.text(name) ?? "";
  const advertised = parseUrls(text("initial-advertise-peer-urls"));
  if (!advertised.ok) throw new Error(advertised.error);
  return {
    name: text("name"),
    dataDir: given.value("data-dir") ?? `${text("name")}.etcd`,
    walDir: given.value("wal-dir"),
    initialCluster: parseInitialCluster(text("initial-cluster")),
    initialClusterToken: text("initial-cluster-token"),
    initialAdvertisePeerUrls: advertised.value.map((url) => url.text),
    hashCheck: given.isSet("skip-hash-check") ? "skipped" : "required",
    bumpRevision: uintOf(given, "bump-revision"),
    rootPassword: passwordInFile(given),
    layout: isEtcdutl ? "etcd" : undefined,
    log,
  };
}

export const firstMemberFlags: Flags = {
  ...memberFlags,
  "bump-revision": {
    value: "N",
    help: "increase the revision by N (default: raise it to a revision that grows with the current time)",
  },
  "start-revision": {
    value: "N",
    variable: startRevisionVariable,
    help: "raise a lower revision to N, in place of --bump-revision",
  },
  replaces: {
    value: "ID,...",
    variable: "ETCDLIKE_REPLACES",
    help: "for the operator: the IDs of the clusters that it has stopped for good to make way for this one",
  },
  "initial-cluster-state": { value: "new|existing", default: "new", help: "with existing, do nothing" },
  "root-password-file": {
    value: "FILE",
    help: `${passwordHelp} (env: ETCDLIKE_ROOT_PASSWORD, which holds the password itself)`,
  },
};

export const allowEmptyFlag: Flags = {
  "allow-empty": {
    help: "if LOCATION can be listed and has no file, and no timeline or target is named, restore nothing and exit with 0",
  },
};

export function firstMemberOf(context: Context): FirstMemberOptions {
  const { given, log, isEtcdutl } = context;
  const [dataDir, name] = [given.required("data-dir"), given.required("name")];
  const url = given.required("initial-advertise-peer-urls");
  return {
    dataDir,
    name,
    initialCluster: [{ name, url }],
    initialClusterToken: given.text("initial-cluster-token") ?? "",
    initialAdvertisePeerUrls: [url],
    clusterState: given.text("initial-cluster-state") ?? "",
    bumpRevision: uintOf(given, "bump-revision"),
    startRevision: given.integer("start-revision", 0),
    replaces: idListOf(given, "replaces"),
    rootPassword: rootPasswordOf(context),
    layout: isEtcdutl ? "etcd" : undefined,
    log,
  };
}

/** Like `firstMemberOf`, for a backup. Other clusters may have been restored from it, so the revision is raised by default. */
export function bootstrappedMemberOf(context: Context): FirstMemberOptions {
  const member = firstMemberOf(context);
  if (context.given.has("bump-revision")) return member;
  const { startRevision = startRevisionAt(Date.now()) } = member;
  return { ...member, bumpRevision: defaultBumpRevision, startRevision };
}

export function idListOf(given: Arguments, flag: string): Lineage | undefined {
  const expected = `up to ${lineageMax} hexadecimal IDs with commas between them`;
  const text = given.value(flag);
  const ids = text?.split(",");
  return ids === undefined || isLineage(ids) ? ids : fail(`--${flag} is "${text}", expected ${expected}`);
}

export function rootPasswordOf({ given, environment }: Context): string | undefined {
  return (
    passwordInFile(given) ??
    (checkedText(environment["ETCDLIKE_ROOT_PASSWORD"], "ETCDLIKE_ROOT_PASSWORD") || undefined)
  );
}

/** Reads the password from a file, as other users can see arguments. Drops one trailing newline. */
function passwordInFile(given: Arguments): string | undefined {
  const path = given.value("root-password-file");
  return path && readTextFile(path).replace(/\n$/, "");
}
