// A model of the requests that an archiver sends to etcd (etcdserver/api/v3rpc).

import { utf8 } from "../../../../node/lib/bytes.ts";
import { hexId, nodeId } from "../../../../node/lib/ids.ts";
import type {
  EtcdClient,
  EtcdSnapshot,
  EtcdStatus,
} from "../../../../node/tools/archive/etcd/etcd-client.ts";
import type { Time } from "../../../../node/tools/archive/time.ts";
import type { SimEnvironment } from "../environment.ts";
import type { Member } from "./member.ts";
import { delayBy, preemptionMs, runSteps, type Steps } from "./steps.ts";

const timeoutMs = 5_000;

export interface Endpoint {
  /** The member that listens at the endpoint. A client reconnects by itself, so it can reach another one next time. */
  readonly member: Member;
  readonly failsSnapshots: boolean;
  onMemberList(): void;
  onSnapshot(): void;
}

/** The responses arrive on the archiver's timers, so they wait while it is paused, and end with its process. */
export function clientOf(env: SimEnvironment, endpoint: Endpoint, time: Time): EtcdClient {
  const request = <T>(handler: (member: Member) => Steps<T | Error>, stop: AbortSignal) =>
    new Promise<T>((resolve, reject) => {
      stop.throwIfAborted();
      const { member } = endpoint;
      const { run } = member;
      const isOpen = () => member.isServing && member.run === run;
      const deadlineMs = env.trueMs + timeoutMs;
      function* serve(): Steps<T | Error> {
        for (const steps = handler(member); isOpen();) {
          if (stop.aborted || env.trueMs > deadlineMs) return new Error("context deadline exceeded");
          const step = steps.next();
          if (step.done) return step.value;
          yield step.value;
        }
        return new Error("no connection");
      }
      function* respond(): Steps {
        const result = yield* serve();
        time.after(env.between(1, 5), () => (result instanceof Error ? reject(result) : resolve(result)));
      }
      runSteps(env, respond());
    });
  return {
    status: (stop) => request((member) => status(env, member), stop),
    readBarrier: (stop) => request((member) => linearizableRead(env, member), stop),
    addEntry: (stop) => request(listAlarms, stop),
    members: (stop) => request((member) => memberList(endpoint, member), stop),
    snapshot: (_, stop) => request((member) => snapshot(env, endpoint, member), stop),
    close() {},
  };
}

function revisionOf({ cluster, storeIndex }: Member): number {
  return cluster.history.log[storeIndex - 1]?.revision ?? 1;
}

function* status(env: SimEnvironment, member: Member): Steps<EtcdStatus> {
  const { clusterId } = member.cluster.history.origin;
  yield preemptionMs(env);
  const header = {
    clusterId,
    memberId: nodeId(member.id),
    raftTerm: member.reported.term,
    revision: revisionOf(member),
  };
  yield preemptionMs(env);
  const { commitIndex } = member.reported;
  yield preemptionMs(env);
  const { appliedIndex } = member.reported;
  yield preemptionMs(env);
  return {
    header,
    commitIndex,
    appliedIndex,
    term: member.reported.term,
    storeBytes: 20_000,
    version: "3.6.18",
  };
}

function* linearizableRead(env: SimEnvironment, member: Member): Steps<void> {
  let index = member.cluster.readIndex(member);
  for (; index === undefined; index = member.cluster.readIndex(member)) yield 250;
  yield env.between(1, 5);
  yield* delayBy(() => member.faults.lagMs);
  // The read index comes with the next Ready, so the WAL write of the current one ends first.
  for (const { ready } = member; ready !== undefined && member.ready === ready;) yield 10;
  while (member.readableIndex < index) yield 10;
}

/** A proposal is lost if the leader changes, and the request then times out. */
function* listAlarms(member: Member): Steps<void> {
  yield* delayBy(() => member.faults.lagMs);
  while (member.cluster.leader === undefined || !member.isConnected) yield 250;
  const data = member.cluster.propose("request");
  while (!member.log.slice(0, member.readableIndex).some((entry) => entry.data === data)) yield 10;
}

function* memberList(endpoint: Endpoint, { cluster }: Member): Steps<readonly string[]> {
  yield 1;
  endpoint.onMemberList();
  return cluster.members.map(({ id }) => hexId(id));
}

/** The content is the history's number and the index, which is what `Model.replay` expects. */
function* snapshot(env: SimEnvironment, endpoint: Endpoint, member: Member): Steps<EtcdSnapshot | Error> {
  yield env.between(1, 30);
  endpoint.onSnapshot();
  const { history, storedOrigin: origin } = member.cluster;
  const [index, revision] = [member.storeIndex, revisionOf(member)];
  yield env.random.below(1_500);
  if (endpoint.failsSnapshots) {
    env.count("etcd: failed snapshot");
    return new Error("the scratch directory is full");
  }
  async function* read() {
    yield utf8(`${history.origin.number} `);
    yield utf8(String(index));
  }
  return { index, revision, origin, read, close() {} };
}
