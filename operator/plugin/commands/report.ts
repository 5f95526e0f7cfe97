// The command `report`, which collects the diagnostics for a bug report in one tar archive.

import { readFileSync, rmSync } from "node:fs";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { pack } from "tar-stream";
import { partialExitCode } from "../../../node/common/cli/program.ts";
import { onExit, openPrivateFile } from "../../../node/common/files.ts";
import { plainLine } from "../../../node/common/lib.ts";
import { labels } from "../../api/group.ts";
import { type KubeObject, kinds } from "../../kube/objects.ts";
import { secondTime } from "../../lib/time.ts";
import type { Cluster } from "../../model/objects.ts";
import { restoreContainer } from "../../render/pod.ts";
import { type Api, explain } from "../api.ts";
import { type Command, finish } from "../command.ts";
import { packagePath } from "../connect/child.ts";
import { metricsOf } from "../connect/tunnel.ts";
import { agentObjects, isAbout, logOf, memberPods, operatorPods, type Pod } from "../pods.ts";
import { redactedLine, redactedObject, redactUrls } from "../redact.ts";
import { pageLines, pageOf } from "../status/page.ts";
import { note } from "../terminal.ts";
import { countText } from "../text.ts";
import { newestPods } from "./logs.ts";
import { readFacts } from "./status.ts";

/** These limits bound memory use: at most 35 Pods with 3 logs each. */
const logLinesMax = 5_000;
const logBytesMax = 4 << 20;
const podsMax = { members: 20, jobs: 10, operator: 5 } as const;

/** Adds the lines of a file to the report, or else the reason why they could not be read. */
type AddFile = (path: string, read: () => Promise<readonly string[]> | readonly string[]) => Promise<void>;

export const report: Command = {
  synopsis: "[CLUSTER] [flags]",
  summary: "Writes an archive for a bug report, without secrets, keys or values.",
  details: `The archive has the status page, the Kubernetes objects, Events, logs and metrics. It keeps the names of objects, nodes, users
and buckets, and addresses. What cannot be read is listed in its file omitted.txt, and the exit code is then 3.`,
  wordCount: [0, 1],
  flags: {
    file: { value: "FILE", help: "the .tar.gz file to create (default: a new one in this directory)" },
  },
  async run(context) {
    const { api, given, words } = context;
    const cluster = await api.cluster(words[0]);
    const dir = `etcdlike-report-${cluster.metadata.name}-${secondTime(Date.now()).replace(/[-:]/g, "")}`;
    const file = given.text("file") ?? `${dir}.tar.gz`;
    const handle = await openPrivateFile(file).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code === "EEXIST")
        throw new Error(`${file} already exists: remove it, or name another with --file`);
      throw new Error("cannot create the report", { cause });
    });
    const removal = onExit(() => rmSync(file, { force: true }));
    const [archive, files, omitted] = [pack(), [] as string[], [] as string[]];
    const add: AddFile = async (path, read) => {
      try {
        const text = (await read()).map((line) => `${plainLine(line)}\n`).join("");
        archive.entry({ name: `${dir}/${path}` }, text);
        files.push(path);
      } catch (error) {
        omitted.push(`${path}: ${redactUrls(explain(error))}`);
        note(`Warning: omitted ${omitted.at(-1)}`);
      }
    };
    const written = pipeline(archive as AsyncIterable<Buffer>, createGzip(), handle.createWriteStream());
    const collected = collect(api, cluster, add).then(() => add("omitted.txt", () => omitted));
    await Promise.all([written, collected.then(() => archive.finalize())]);
    removal[Symbol.dispose]();
    const missing = omitted.length === 0 ? "" : `; ${omitted.length} could not be read`;
    await finish(context, { file, files: files.sort(), omitted }, [
      `Wrote ${file} with ${countText(files.length, "file")}${missing}. Look through it before you share it.`,
    ]);
    return omitted.length === 0 ? 0 : partialExitCode;
  },
};

async function collect(api: Api, cluster: Cluster, add: AddFile): Promise<void> {
  const jsonOf = (value: unknown) => JSON.stringify(redactedObject(value), undefined, 2).split("\n");
  const uids = new Set<string | undefined>();
  const objects = async <T extends KubeObject>(name: string, list: () => Promise<readonly T[]>) => {
    let items: readonly T[] = [];
    await add(`objects/${name}.json`, async () => {
      items = await list();
      return jsonOf(items);
    });
    for (const { metadata } of items) uids.add(metadata.uid);
    return items;
  };
  note("Reading the Kubernetes objects.");
  const facts = await readFacts(api, cluster);
  const labelSelector = `${labels.cluster}=${cluster.metadata.name}`;
  const [members, jobs, operator] = await Promise.all([
    objects("pods", () => memberPods(api, cluster)),
    objects("job-pods", () => agentObjects<Pod>(api, cluster, "pod")),
    objects("operator-pods", () => operatorPods(api, cluster)),
    objects("jobs", () => agentObjects(api, cluster, "job")),
    objects(kinds.cluster.plural, async () => [cluster]),
    ...[kinds.member, kinds.pvc, kinds.service, kinds.disruptionBudget, kinds.networkPolicy].map((resource) =>
      objects(resource.plural, () => api.list<KubeObject>(resource, { labelSelector })),
    ),
    ...[kinds.snapshot, kinds.schedule, kinds.restore, kinds.defrag, kinds.user, kinds.role].map((resource) =>
      objects(resource.plural, () =>
        api.listFor<KubeObject & { spec: { clusterRef: { name: string } } }>(resource, cluster),
      ),
    ),
    add("status.txt", () => pageLines(pageOf(facts), facts.nowMs).map(redactUrls)),
    add("versions.json", async () =>
      jsonOf({
        plugin: ownVersion(),
        node: process.versions.node,
        kubernetes: await api.request({ method: "GET", path: "/version" }),
      }),
    ),
  ]);
  await objects("events", async () => {
    const events = await api.list<KubeObject & { involvedObject: { uid?: string; name?: string } }>(
      kinds.event,
    );
    // Events outlive their Pods, so members' Events are also matched by name, not only by UID.
    const names = new Set(cluster.status?.members?.map(({ name }) => name));
    return events.filter(({ involvedObject: { uid = "", name = "" } }) => uids.has(uid) || names.has(name));
  });
  note("Reading the logs and metrics.");
  const logsOf = (dir: keyof typeof podsMax, pods: readonly Pod[]) =>
    newestPods(pods, podsMax[dir]).flatMap((pod) =>
      logQueriesOf(pod).map(([suffix, query]) =>
        add(`logs/${dir}/${pod.metadata.name}${suffix}.log`, async () => {
          const lines: string[] = [];
          for await (const { text } of logOf(api, pod, {
            ...query,
            tailLines: `${logLinesMax}`,
            limitBytes: `${logBytesMax}`,
          }))
            if (dir !== "operator" || isAbout(cluster, text)) lines.push(redactedLine(text));
          return lines;
        }),
      ),
    );
  await Promise.all([
    ...[...logsOf("members", members), ...logsOf("jobs", jobs), ...logsOf("operator", operator)],
    ...newestPods(members, podsMax.members).map(({ metadata: { name } }) =>
      add(`metrics/${name}.txt`, async () => (await metricsOf(api, name)).trimEnd().split("\n")),
    ),
  ]);
}

/** Returns the suffix of the file name and the query for each log of a Pod. The logs of sidecars are left out. */
function logQueriesOf({ status }: Pod): readonly (readonly [string, Readonly<Record<string, string>>])[] {
  const hasRestarted = status?.containerStatuses?.some(({ restartCount }) => restartCount > 0) === true;
  const hasRestored = status?.initContainerStatuses?.some(({ name }) => name === restoreContainer) === true;
  return [
    ["", {}],
    ...(hasRestarted ? [[".previous", { previous: "true" }] as const] : []),
    ...(hasRestored ? [[".restore", { container: restoreContainer }] as const] : []),
  ];
}

function ownVersion(): string {
  return (JSON.parse(readFileSync(packagePath("package.json"), "utf8")) as { version: string }).version;
}
