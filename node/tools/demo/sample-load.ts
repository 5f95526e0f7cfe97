// The demo's client. It writes at a fixed rate without waiting for responses, so that a gap between acknowledged writes
// shows the cluster's outage and not a client's timeout.

import { MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import type { Recorder } from "./recorder.ts";

const writeIntervalMs = 50;
const statusIntervalMs = 250;
/** This bounds the requests in flight, too. */
const timeoutMs = 2_000;
const rooms = ["attic", "cellar", "garage", "hall", "kitchen", "office", "studio"];

/** Starts the writes and the status requests, and returns a function that ends them. */
export function runSampleLoad(recorder: Recorder): () => void {
  const options = { "grpc.initial_reconnect_backoff_ms": 100, "grpc.max_reconnect_backoff_ms": 100 };
  const all = recorder.members.map((member) => ({
    member,
    client: new MemberClient(member.endpoint, { tls: undefined, login: undefined, timeoutMs, options }),
  }));
  const running = () => all.filter(({ member }) => member.state === "running");
  // Failed requests are the point of the demo: the page shows them as a gap.
  const expected = (error: unknown) => {
    if (!(error instanceof RequestError)) throw error;
  };
  let count = 0;
  const write = () => {
    const targets = running();
    const value = { celsius: Number((20 + 3 * Math.sin(++count / 200)).toFixed(1)), reading: count };
    const request = codecs.PutRequest.create({
      key: utf8(`/demo/sensors/${rooms[count % rooms.length]}`),
      value: utf8(JSON.stringify(value)),
    });
    void targets[count % targets.length]?.client
      .call(services.kv.put, request)
      .then(({ header }) => recorder.onWrite(header?.raftTerm ?? 0), expected);
  };
  const poll = () => {
    for (const { member, client } of running())
      void client.call(services.maintenance.status, {}).then(({ raftIndex, raftAppliedIndex }) => {
        recorder.indexes.set(member.name, { commitIndex: raftIndex, appliedIndex: raftAppliedIndex });
      }, expected);
  };
  const timers = [setInterval(write, writeIntervalMs), setInterval(poll, statusIntervalMs)];
  return () => {
    for (const timer of timers) clearInterval(timer);
    for (const { client } of all) client.close();
  };
}
