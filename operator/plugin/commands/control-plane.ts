// Lists and undoes the deletions of Kubernetes objects, in the control plane that the chart etcdlike-archive archives.

import { type Flags, UsageError } from "../../../node/common/cli/flags.ts";
import { shellWord } from "../../../node/common/lib.ts";
import { explain } from "../api.ts";
import type { Command, Context } from "../command.ts";
import { type Archiver, connectToEtcd, findArchiver, storageOf } from "../connect/archive-chart.ts";
import { runChild } from "../connect/child.ts";
import { globalFlags } from "../flags.ts";
import { note } from "../terminal.ts";
import { accessFlags, storageAccessOf } from "./archive.ts";

const archiverFlag: Flags = {
  archiver: {
    value: "NAMESPACE/RELEASE",
    help: "the release of the chart etcdlike-archive, if there are several",
  },
};
const rootFlag: Flags = {
  "etcd-prefix": { value: "PREFIX", help: "kube-apiserver's --etcd-prefix (default: /registry)" },
};

const passedFlags: Flags = {
  object: {
    value: "KIND/NAME",
    help: "one Kubernetes object and what it owned; it is also reverted if it has changed",
  },
  "helm-release": { value: "NAME", help: "with --namespace, only the objects of this Helm release" },
  "cancel-deletion": {
    help: "also stop the deletion of objects that a finalizer or a terminating namespace still holds",
  },
  "encryption-config": {
    value: "FILE",
    help: "kube-apiserver's EncryptionConfiguration, for encrypted objects from the archive",
  },
  "skip-unreadable": { help: "go on without the objects that cannot be decrypted" },
  ...rootFlag,
};
export const objectFlags: Flags = { ...passedFlags, ...archiverFlag };

/** The `etcdlike` command has only these of kubectl's flags. */
const kubeconfigFlags = ["kubeconfig", "context"];

const listFlags: Flags = {
  since: { value: "TIME", help: 'from a time such as 2026-03-10T02:00:00Z or "3h ago" (default: 1h ago)' },
  until: { value: "TIME", help: "up to this time" },
  "scratch-dir": { value: "DIR", help: "directory with space for two copies of the database" },
  ...rootFlag,
  ...accessFlags,
};

export const deletions: Command = {
  synopsis: "[flags]",
  summary: "Lists what was deleted in this Kubernetes cluster, each with the command that undoes it.",
  details:
    "It reads the archive of the chart etcdlike-archive from this machine, with the credentials and the key from that chart's Secrets.",
  wordCount: [0, 0],
  flags: { ...listFlags, ...archiverFlag },
  async run(context) {
    const { uri, args, environment } = await archiveOf(await findArchiver(context), context);
    const format = context.isJson ? ["--write-out=json"] : [];
    return runChild({
      program: "etcdlike",
      args: [
        "archive",
        "deletions",
        uri,
        ...args,
        ...format,
        ...context.given.toArgv(Object.keys(listFlags)),
      ],
      environment: { ...context.environment, ...environment, ...undoVariableOf(context) },
    });
  },
};

/** `flags` are the names of those that an undo of keys has too. */
export async function undoObjects(context: Context, flags: readonly string[]): Promise<number> {
  const { given, words } = context;
  if (words.length > 0) throw new UsageError("an undo in an EtcdLikeCluster needs either --key or --prefix");
  const own = ["namespace", "request-timeout", ...kubeconfigFlags];
  const unsupported = [...Object.keys(globalFlags), "etcd-user"].find(
    (name) => given.has(name) && !own.includes(name),
  );
  if (unsupported !== undefined)
    throw new UsageError(`an undo of Kubernetes objects does not take --${unsupported}`);
  const archiver = await findArchiver(context);
  const connection = await connectToEtcd(archiver, context.environment);
  const warn = (error: unknown) =>
    void note(
      `Warning: only etcd's history is used, because the archive is not accessible: ${explain(error)}`,
    );
  const archive = given.has("snapshot") ? undefined : await archiveOf(archiver, context).catch(warn);
  return runChild({
    program: "etcdlike",
    args: [
      "undo",
      ...(archive ? [`--archive=${archive.uri}`, ...archive.args] : []),
      ...given.toArgv(["namespace", ...kubeconfigFlags, ...flags, ...Object.keys(passedFlags)]),
    ],
    environment: { ...connection, ...archive?.environment, ...undoVariableOf(context) },
  });
}

async function archiveOf(archiver: Archiver, context: Context) {
  const { storage, identitySecret } = storageOf(archiver);
  return storageAccessOf({ ...context, api: archiver.api }, storage, identitySecret);
}

/** The commands that are printed then work as they are. */
function undoVariableOf({ given }: Context): NodeJS.ProcessEnv {
  const flags = given.toArgv([...kubeconfigFlags, "archiver", "scratch-dir", ...Object.keys(accessFlags)]);
  return { ETCDLIKE_UNDO_COMMAND: ["kubectl etcdlike undo", ...flags.map(shellWord)].join(" ") };
}
