// The command `logs`, which merges the logs of several Pods by timestamp.

import { setTimeout as sleep } from "node:timers/promises";
import { partialExitCode } from "../../../node/common/cli/program.ts";
import { ApiError, isStatus } from "../../kube/client.ts";
import type { Cluster } from "../../model/objects.ts";
import { type Api, explain } from "../api.ts";
import type { Command, Context } from "../command.ts";
import { memberNamed } from "../connect/connection.ts";
import { timeLimitMsOf } from "../flags.ts";
import { agentObjects, isAbout, type LogLine, logOf, memberPods, operatorPods, type Pod } from "../pods.ts";
import { note, print } from "../terminal.ts";

type Query = Readonly<Record<string, string>>;

/** The maximum number of Pods whose logs are read. Each takes one connection to the API server. */
const podsMax = 50;
const pollIntervalMs = 2_000;

export const logs: Command = {
  synopsis: "[CLUSTER] [flags]",
  summary: "Prints the logs of all members, merged by time.",
  details:
    "Each line begins with its Pod's name. With -o json, each line is an object with the fields pod, time and text.",
  wordCount: [0, 1],
  flags: {
    member: { value: "NAME", help: "only the log of this member" },
    operator: { help: "the operator's log instead, without the lines about other clusters" },
    jobs: { help: "the logs of the archiver and of the backup and restore Jobs instead" },
    follow: { short: "f", help: "keep printing new lines, also across restarts and from new Pods" },
    previous: { short: "p", help: "the logs from before each container's last restart" },
    tail: { value: "N", help: "lines to read from the end of each log; -1 means all (default: 100)" },
    since: { value: "DURATION", help: "all lines that are newer than this, such as 10m" },
  },
  async run(context) {
    const { api, given, words, isJson } = context;
    const source = given.oneOf("member", "operator", "jobs");
    given.oneOf("follow", "previous");
    const sinceMs = timeLimitMsOf(given, "since");
    const tail = given.integer("tail", -1, 1_000_000_000) ?? (sinceMs === undefined ? 100 : -1);
    const query = {
      ...(tail >= 0 && { tailLines: String(tail) }),
      ...(sinceMs !== undefined && { sinceSeconds: String(Math.ceil(sinceMs / 1000)) }),
      ...(given.isSet("previous") && { previous: "true" }),
    };
    const cluster = await api.cluster(words[0]);
    const show = async (line: LogLine) => {
      if (source !== "operator" || isAbout(cluster, line.text))
        await print([isJson ? JSON.stringify(line) : `${line.pod} ${line.text}`]);
    };
    const pods = await podsOf(context, cluster);
    const lastTimes = new Map<string, string>();
    const failed = new Map<string, unknown>();
    for await (const line of mergeByTime(pods.map((pod) => tryReadLog(api, pod, query, failed)))) {
      lastTimes.set(line.pod, line.time);
      await show(line);
    }
    if (given.isSet("follow")) {
      // A Pod that has printed no line has no timestamp to resume from, so the initial query is repeated for it.
      const queries = new Map(pods.map(({ metadata }) => [metadata.name, query]));
      return follow(api, { list: () => podsOf(context, cluster), lastTimes, queries, show });
    }
    if (pods.length === 0) note(`Cluster ${cluster.metadata.name} has no such Pods.`);
    if (pods.length > 0 && failed.size === pods.length) return 1;
    // Status 400 says that there is no such log, as for a container that has not started or restarted.
    return failed.values().every((error) => isStatus(error, 400)) ? 0 : partialExitCode;
  },
};

async function podsOf({ api, given }: Context, cluster: Cluster): Promise<readonly Pod[]> {
  const member = given.text("member");
  if (member !== undefined) memberNamed(cluster, member);
  const pods = await (given.isSet("operator")
    ? operatorPods(api, cluster)
    : given.isSet("jobs")
      ? agentObjects<Pod>(api, cluster, "pod")
      : memberPods(api, cluster));
  return newestPods(
    pods.filter(({ metadata }) => member === undefined || metadata.name === member),
    podsMax,
  );
}

export function newestPods(pods: readonly Pod[], count: number): readonly Pod[] {
  const createdMs = ({ metadata }: Pod) => Date.parse(metadata.creationTimestamp ?? "");
  return pods.toSorted((a, b) => createdMs(b) - createdMs(a)).slice(0, count);
}

/** Yields a Pod's log. Errors other than 401 and 403 only print a warning, so that the other Pods' logs still appear. */
async function* tryReadLog(
  api: Api,
  pod: Pod,
  query: Query,
  failed: Map<string, unknown>,
): AsyncGenerator<LogLine> {
  try {
    yield* logOf(api, pod, query);
  } catch (error) {
    if (isStatus(error, 401, 403)) throw error;
    if (!failed.has(pod.metadata.name))
      note(`Warning: cannot read the log of ${pod.metadata.name}: ${explain(error)}`);
    failed.set(pod.metadata.name, error);
  }
}

/** Merges logs that are each sorted by time. Buffers one line per log. */
async function* mergeByTime(sources: readonly AsyncIterator<LogLine>[]): AsyncGenerator<LogLine> {
  const next = async (source: AsyncIterator<LogLine>) => {
    const { done, value } = await source.next();
    return done === true ? [] : [{ source, line: value }];
  };
  const heads = (await Promise.all(sources.map(next))).flat();
  while (heads.length > 0) {
    const first = heads.reduce((a, b) => (b.line.time < a.line.time ? b : a));
    yield first.line;
    heads.splice(heads.indexOf(first), 1, ...(await next(first.source)));
  }
}

interface FollowOptions {
  readonly list: () => Promise<readonly Pod[]>;
  /** The time of the last line that was printed, by Pod. */
  readonly lastTimes: Map<string, string>;
  /** The query for each Pod that has no entry in `lastTimes`. */
  readonly queries: Map<string, Query>;
  readonly show: (line: LogLine) => Promise<void>;
}

/** Runs until a signal terminates the process. When a container exits, its log is reopened from the last line. */
async function follow(api: Api, { list, lastTimes, queries, show }: FollowOptions): Promise<never> {
  const [reading, failed, finished] = [new Set<string>(), new Map<string, unknown>(), new Set<string>()];
  const fatal = Promise.withResolvers<never>();
  const read = async (pod: Pod) => {
    const { name } = pod.metadata;
    const since = lastTimes.get(name);
    const query = {
      ...(since ? { sinceTime: `${since.slice(0, 19)}Z` } : queries.get(name)),
      follow: "true",
    };
    reading.add(name);
    queries.delete(name);
    for await (const line of tryReadLog(api, pod, query, failed)) {
      // A line without a timestamp is the kubelet's message about a deleted container.
      if (line.time <= (since ?? "")) continue;
      lastTimes.set(name, line.time);
      failed.delete(name);
      await show(line);
    }
    if (pod.status?.phase === "Succeeded" || pod.status?.phase === "Failed")
      finished.add(pod.metadata.uid ?? "");
    reading.delete(name);
  };
  for (; ; await Promise.race([fatal.promise, sleep(pollIntervalMs)])) {
    const pods = await list().catch((error) => {
      if (error instanceof ApiError && error.status < 429) throw error;
      note(`Warning: cannot list the Pods: ${explain(error)}`);
      return undefined;
    });
    if (pods === undefined) continue;
    for (const pod of pods) {
      const {
        metadata: { name, uid = "" },
        status,
      } = pod;
      if (
        !reading.has(name) &&
        !finished.has(uid) &&
        status?.phase !== "Pending" &&
        reading.size < 2 * podsMax
      )
        read(pod).catch(fatal.reject);
    }
    const known = new Set(pods.flatMap(({ metadata }) => [metadata.name, metadata.uid]));
    for (const record of [lastTimes, failed, finished])
      for (const key of record.keys()) if (!known.has(key)) record.delete(key);
  }
}
