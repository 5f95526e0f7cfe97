// The commands `etcdctl`, `console`, `usage` and `undo`, which run a client through forwarded ports.

import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { type Flags, UsageError } from "../../../node/common/cli/flags.ts";
import { explain } from "../api.ts";
import type { Command } from "../command.ts";
import { runChild } from "../connect/child.ts";
import { connectTo, memberNamed, servingMembers } from "../connect/connection.ts";
import { copyAsText, note, print, printJson } from "../terminal.ts";
import { accessFlags, archiveAccessOf } from "./archive.ts";
import { objectFlags, undoObjects } from "./control-plane.ts";

const userFlag: Flags = {
  "etcd-user": { value: "NAME", help: "authenticate as this EtcdLikeUser instead of root" },
};

export const etcdctl: Command = {
  synopsis: "[CLUSTER] [flags] -- ARGUMENTS...",
  summary: "Runs etcdctl against the cluster, with the cluster's credentials.",
  details: `etcdctl must be in the PATH. Its endpoints are forwarded ports of the healthy voters.

Example:
  kubectl etcdlike etcdctl example -- get --prefix /app/`,
  wordCount: [0, 1],
  takesRest: true,
  flags: { member: { value: "NAME", help: "connect to this member only" }, ...userFlag },
  async run(context) {
    const { api, given, words, isJson } = context;
    const args = given.rest ?? [];
    for (const name of ["endpoints", "cluster"]) {
      if (hasFlag(args, name))
        throw new UsageError(
          `etcdctl's --${name} does not work through forwarded ports: leave it out to use all healthy voters, or put --member before "--"`,
        );
    }
    const cluster = await api.cluster(words[0]);
    const member = given.text("member");
    const members = member === undefined ? servingMembers(cluster) : [memberNamed(cluster, member).name];
    const isSingle = args.some((word, i) => word === "snapshot" && args[i + 1] === "save");
    const environment = await connectTo(context, cluster, { members, isSingle });
    if (isJson) environment["ETCDCTL_WRITE_OUT"] = "json";
    return runChild({ program: "etcdctl", args, environment: withoutOverridden(environment, args) });
  },
};

function hasFlag(args: readonly string[], name: string): boolean {
  const own = args.includes("--") ? args.slice(0, args.indexOf("--")) : args;
  return own.some(
    (word) => word.split("=")[0] === `--${name}` || (name === "write-out" && word.startsWith("-w")),
  );
}

/** Drops variables that a flag overrides, which etcdctl would reject. With --user, also drops root's password. */
function withoutOverridden(environment: NodeJS.ProcessEnv, args: readonly string[]): NodeJS.ProcessEnv {
  const isOverridden = (variable: string) =>
    variable.startsWith("ETCDCTL_") &&
    (hasFlag(args, variable.slice("ETCDCTL_".length).toLowerCase().replaceAll("_", "-")) ||
      (variable === "ETCDCTL_PASSWORD" && hasFlag(args, "user")));
  return Object.fromEntries(Object.entries(environment).filter(([variable]) => !isOverridden(variable)));
}

export const consoleCommand: Command = {
  synopsis: "[CLUSTER] [flags]",
  summary: "Serves the web console for the cluster on this machine.",
  details: "Prints the console's URL, and runs until you press Ctrl-C.",
  wordCount: [0, 1],
  flags: {
    port: {
      value: "PORT",
      help: "port on 127.0.0.1; 0 picks a free one (default: that of etcdlike console)",
    },
    "allow-writes": { help: "allow edits, deletions and undo" },
    ...userFlag,
  },
  async run(context) {
    const { api, given, words, isJson } = context;
    const port = given.integer("port", 0, 65_535);
    const cluster = await api.cluster(words[0]);
    // Members that are down also get a forwarded port, so that the console shows them once they recover.
    const members = [
      ...new Set([...servingMembers(cluster), ...(cluster.status?.members ?? []).map(({ name }) => name)]),
    ];
    const args = [
      "console",
      ...(port === undefined ? [] : [`--listen=127.0.0.1:${port}`]),
      ...(given.isSet("allow-writes") ? ["--allow-writes"] : []),
    ];
    const onOutput = async (input: Readable) => {
      let isFirst = true;
      for await (const line of createInterface({ input })) {
        if (isFirst) await print([isJson ? JSON.stringify({ url: line }) : line]);
        else note(line);
        isFirst = false;
      }
    };
    return runChild({
      program: "etcdlike",
      args,
      environment: await connectTo(context, cluster, { members }),
      onOutput,
    });
  },
};

export const usage: Command = {
  synopsis: "[CLUSTER] [--prefix PREFIX] [flags]",
  summary: "Lists what fills the store, and the use of the prefix quotas.",
  wordCount: [0, 1],
  flags: { prefix: { value: "PREFIX", help: "look below this prefix" }, ...userFlag },
  async run(context) {
    const { api, given, words, isJson } = context;
    const cluster = await api.cluster(words[0]);
    return runChild({
      program: "etcdlike",
      args: ["usage", ...(isJson ? ["--write-out=json"] : []), "--", given.text("prefix") ?? ""],
      environment: await connectTo(context, cluster, { members: servingMembers(cluster) }),
    });
  },
};

const keyFlags: Flags = {
  prefix: { value: "PREFIX", help: 'the keys to put back; "" means all keys' },
  key: { value: "KEY", help: "one key to put back" },
  "include-leased": {
    help: "also write the keys that have or had a lease, which can give a lock two holders",
  },
  "allow-kubernetes": { help: "with --prefix or --key, write Kubernetes objects without kube-apiserver" },
};

const undoFlags: Flags = {
  "to-time": { value: "TIME", help: 'a time such as 2026-03-10T02:00:00Z or "10m ago"' },
  "to-revision": { value: "N", help: "a revision" },
  timeline: { value: "N", help: "read the old values from this timeline of the archive" },
  snapshot: {
    value: "FILE",
    help: "read compacted values from a local snapshot file instead of the archive",
  },
  "allow-other-cluster": { help: "use a backup that is not known to come from this cluster" },
  ...accessFlags,
  "scratch-dir": { value: "DIR", help: "directory with space for two copies of the database" },
  yes: { short: "y", help: "do not ask for confirmation" },
  "dry-run": { help: "only print what would be done" },
};

export const undo: Command = {
  synopsis:
    "(--namespace NAME | --object KIND/NAME | [CLUSTER] --prefix PREFIX | [CLUSTER] --key KEY) (--to-time TIME | --to-revision N) [flags]",
  summary: "Brings back deleted Kubernetes objects, or puts the keys of a cluster back as they were.",
  details: `Prints a preview and asks for confirmation. The exit code is 3 if something was skipped.

With --prefix or --key, it writes to an EtcdLikeCluster, and compacted values come from that cluster's archive in object storage.
Otherwise it creates the missing objects of this Kubernetes cluster, whose etcd and archive it finds from the chart etcdlike-archive.
"kubectl etcdlike deletions" prints such commands.`,
  wordCount: [0, 1],
  flags: { ...keyFlags, ...undoFlags, ...objectFlags, ...userFlag },
  async run(context) {
    const { api, given, words, isJson } = context;
    const prefix = given.text("prefix");
    const key = given.text("key");
    const hasKeys = given.oneOf("prefix", "key") !== undefined;
    if (!hasKeys && !given.has("namespace") && !given.has("object"))
      throw new UsageError("one of --namespace, --object, --prefix and --key is required");
    const misplaced = Object.keys(hasKeys ? objectFlags : keyFlags).find((name) => given.has(name));
    if (misplaced !== undefined)
      throw new UsageError(`--${misplaced} ${hasKeys ? "excludes" : "needs"} --prefix or --key`);
    if (given.oneOf("to-time", "to-revision") === undefined && given.text("snapshot") === undefined)
      throw new UsageError("--to-time or --to-revision is required");
    given.integer("to-revision", 1);
    if (!hasKeys) return undoObjects(context, Object.keys(undoFlags));
    const cluster = await api.cluster(words[0]);
    const connection = await connectTo(context, cluster, { members: servingMembers(cluster) });
    const hasArchive = cluster.spec.backup?.continuous !== undefined && given.text("snapshot") === undefined;
    const warn = (error: unknown) =>
      void note(
        `Warning: only the cluster's history is used, because the archive is not accessible: ${explain(error)}`,
      );
    const archive = hasArchive ? await archiveAccessOf(context, cluster).catch(warn) : undefined;
    const exitCode = await runChild({
      program: "etcdlike",
      args: [
        "undo",
        ...(archive ? [`--archive=${archive.uri}`, ...archive.args] : []),
        ...given.toArgv(Object.keys({ ...keyFlags, ...undoFlags })),
      ],
      environment: {
        ...connection,
        ...archive?.environment,
        ETCDLIKE_UNDO_COMMAND: `kubectl etcdlike undo ${cluster.metadata.name} --namespace ${api.namespace}`,
      },
      onOutput: (output) => copyAsText(output, isJson ? process.stderr : process.stdout),
    });
    const done = given.isSet("dry-run") ? "Previewed" : "Applied";
    const outcome = exitCode === 0 ? done : exitCode === 3 ? "KeysSkipped" : "Failed";
    if (isJson) await printJson({ cluster: cluster.metadata.name, prefix, key, outcome });
    return exitCode;
  },
};
