// Selects the results that go into docs/benchmarks.md and the README, and their labels.

import { kubernetesVersions } from "../tools/toolchain.ts";

export interface Row {
  /** The name under which the benchmark reports the workload. */
  readonly workload: string;
  readonly label: string;
  readonly measures: readonly Measure[];
}

export const measureLabels = {
  "calls/s": "requests/s",
  "mean ms": "mean latency, ms",
  "p50 ms": "time, ms",
  "median ms": "median latency, ms",
  "p99 ms": "p99 latency, ms",
  "slowest ms": "slowest request, ms",
  "CPU us/call": "CPU per request, µs",
  "CPU us/call, all members": "CPU per request, µs",
  "CPU ms/s": "CPU, ms/s",
  "device writes/call": "disk writes per request",
  "device kB/call": "disk bytes per request, kB",
  "resident MiB": "RSS, MiB",
  "private MiB": "anonymous memory, MiB",
  "start ms": "start time, ms",
  "start ms after kill -9": "start time after SIGKILL, ms",
  "took ms": "duration, ms",
  "promoted ms": "time until it is promoted, ms",
  "serves ms": "time until it also serves, ms",
  "puts during / before": "put throughput, share of the rate before",
  "put p99 ms": "p99 latency of puts, ms",
  "no put answered, ms": "longest pause in puts, ms",
  "compacting ms": "longest compaction, ms",
  "memory / answer": "memory used / response size",
} as const;

type Measure = keyof typeof measureLabels;

const row = (workload: string, label: string, ...measures: Measure[]): Row => ({ workload, label, measures });
const usual = ["calls/s", "CPU us/call"] as const;
const ofCluster = ["calls/s", "CPU us/call, all members"] as const;

const ordinaryPuts = "ordinary day, 3 members, 100 puts/s of 4 kB";
const atDevice = ["device writes/call", "device kB/call"] as const;
const realPods = "kube-apiserver, 3 members: create Pods of 15 kB";
const productionPut = "3 members, mTLS, put of 2 kB, 4 x 4";
const productionRange = "3 members, mTLS, range, 4 x 4";
const recovery = "300,000 keys of 1 kB";
const failover = "3 members, first write after kill -9 of the leader, 5 kills";

export const sections: readonly { title: string; text: string; rows: readonly Row[] }[] = [
  {
    title: "An ordinary day",
    text: `Most clusters are idle, or take about 100 writes a second. The store has 20,000 keys, and puts update random ones at that rate. After a warm-up,
the two programs take turns of a few seconds, with the other one suspended, for eight rounds of 500 puts. The three members have mTLS, a \`prev_kv\` watcher
each, and no memory limit, which is the operator's default. The single member has no TLS, and its writes are counted at the block device, with the file
system's journal. From 30 s after the last put, both programs are idle side by side for eight rounds of 5 s.`,
    rows: [
      row("ordinary day, 1 member, idle", "One member, idle", "CPU ms/s"),
      row("ordinary day, 3 members, idle", "Three members, idle", "CPU ms/s"),
      row(ordinaryPuts, "Three members, puts of 4 kB", "CPU us/call", "median ms", "p99 ms", "private MiB"),
      row("ordinary day, 1 member, 100 puts/s of 4096 bytes", "One member, puts of 4 kB", ...atDevice),
      row("ordinary day, 1 member, 100 puts/s of 500 bytes", "One member, puts of 500 B", ...atDevice),
    ],
  },
  {
    title: "The load of Kubernetes",
    text: `A synthetic client sends kube-apiserver's requests to three new members with mTLS as fast as they respond, 32 writes at a time. Six of ten writes are
compare-and-swap transactions on 10,000 Pods of 15 kB, as a real kube-apiserver encodes them. Three update Leases, and one creates
an Event with a lease. Each member has a \`prev_kv\` watcher, as up to Kubernetes 1.37. Every 20 s, the client compacts, and lists all Pods in pages. Only writes count
as requests. There is no warm-up. The steady state is the second minute.`,
    rows: [
      row("Kubernetes load, first minute", "First minute", ...usual, "p99 ms"),
      row(
        "Kubernetes load, steady state",
        "Steady state",
        ...usual,
        "p99 ms",
        "compacting ms",
        "private MiB",
      ),
    ],
  },
  {
    title: "Pods through a real kube-apiserver",
    text: `A real kube-apiserver ${kubernetesVersions.newest} creates and updates Pods of 15 kB on three members with mTLS, and compacts every 20 s. It shares the CPUs with
the members, so they get far fewer requests than from the synthetic client. The two programs take turns of 200 requests, with the other one
suspended. Each of the eight rounds has new members. In the last row, a request is both calls, and the get waits for a watch's progress response.`,
    rows: [
      row(realPods, "Create the first 2,000 Pods", ...usual),
      row("kube-apiserver, 3 members: create as many more", "Create the next 2,000", ...usual),
      row("kube-apiserver, 3 members: update Pods of 15 kB", "Update 1,000", ...usual),
      row(
        "kube-apiserver, 3 members: write a ConfigMap, then get a Pod",
        "Write a ConfigMap, then get a Pod",
        ...usual,
      ),
    ],
  },
  {
    title: "Values of 15 kB from a cold start",
    text: "Each row sends 30,000 puts over 10,000 keys to three new members, 32 at a time, without TLS or a warm-up.",
    rows: [
      row("puts of 15 kB", "Puts alone", ...usual, "median ms", "p99 ms", "private MiB"),
      row("puts of 15 kB, compactions", "With a compaction every 10 s", ...usual, "p99 ms"),
      row(
        "puts of 15 kB, compactions, watchers",
        "And a `prev_kv` watcher on each member",
        ...usual,
        "p99 ms",
      ),
    ],
  },
  {
    title: "Three members with mTLS",
    text: `This is how most clusters run: mTLS for clients and peers, and 16 requests in flight, spread over all members. The members are
new and not warmed up. Memory is that of the largest member after 40,000 puts. For the slow disk, a seccomp filter delays every
sync of either program by 2 ms, and there are 20,000 puts. kube-apiserver ${kubernetesVersions.newest} has 40 requests in flight and a watch on every resource type,
and its members have no TLS. It uses most of the CPU, so the members' CPU time says more than the throughput.`,
    rows: [
      row(
        productionPut,
        "Put of 2 kB",
        ...usual,
        "median ms",
        "p99 ms",
        "slowest ms",
        "resident MiB",
        "private MiB",
      ),
      row(productionRange, "Linearizable get", ...usual, "p99 ms"),
      row(
        "3 members, mTLS, syncs delayed by 2 ms, put of 2 kB, 4 x 4",
        "Put of 2 kB, slow disk",
        ...usual,
        "p99 ms",
        "slowest ms",
      ),
      row(
        "kube-apiserver, 3 members: create ConfigMaps of 3 kB, from the start",
        "kube-apiserver creates 2,000 ConfigMaps of 3 kB",
        ...usual,
      ),
      row(
        "kube-apiserver, 3 members: create four times as many more",
        "kube-apiserver creates 8,000 more",
        ...usual,
        "p99 ms",
      ),
    ],
  },
  {
    title: "Three members under high load",
    text: "Values have 256 bytes, and there is no TLS. The failover time is the median of five kills in each round.",
    rows: [
      row(
        "3 members, put at the leader, h2load, 10 x 100",
        "Put at the leader, 1,000 in flight",
        ...ofCluster,
      ),
      row("3 members, put at all, benchmark, 10 x 10", "Put at all members, 100 in flight", ...ofCluster),
      row(
        "3 members, linearizable range at a follower, h2load, 10 x 100",
        "Linearizable get at a follower, 1,000 in flight",
        ...ofCluster,
      ),
      row(failover, "From SIGKILL of the leader to the next successful write", "p50 ms"),
    ],
  },
  {
    title: "Backup, restore and a new member",
    text: `The cluster has one member with 300,000 keys of 1 kB. HashKV is the median of five calls in each round. A new member joins as a
learner, and its times count from the start of its process. Under puts, four clients write to the leader, and the learner runs at
the lowest CPU priority. The last rows show the limits of the machine: no member joins, and \`dd\` writes and syncs as many bytes as
the store has, first alone and then under puts.`,
    rows: [
      row(`${recovery}: HashKV`, "HashKV", "took ms"),
      row(`${recovery}: snapshot save`, "`etcdctl snapshot save`", "took ms"),
      row(`${recovery}: restore until it serves`, "Restore a snapshot, until the member serves", "took ms"),
      row(`${recovery}: new member`, "New member", "promoted ms", "serves ms"),
      row(
        `${recovery}: new member under puts`,
        "New member under puts",
        "promoted ms",
        "puts during / before",
        "put p99 ms",
      ),
      row(`${recovery}: dd`, "`dd` writes the store's size instead", "took ms", "puts during / before"),
    ],
  },
  {
    title: "One member",
    text: "Values have 256 bytes, and there is no TLS. For the second row of transactions, the two programs take turns for eight rounds.",
    rows: [
      row("put, h2load, 10 x 100", "Put, 1,000 in flight", ...usual),
      row("put, h2load, one client", "Put, 1 in flight", "mean ms", "p99 ms"),
      row("put, benchmark, new keys, 10 x 10", "Put of new keys, 100 in flight", ...usual),
      row("range, linearizable, h2load, 10 x 100", "Linearizable get, 1,000 in flight", ...usual),
      row(
        "range of 10,000 keys, h2load, 2 x 2, a put every 5 ms",
        "Range of 10,000 keys under puts",
        ...usual,
      ),
      row("txn, benchmark, 10 puts each, 10 x 10", "Transaction of 10 puts, 100 in flight", ...usual),
      row("txn of 10 puts, warm", "The same after 30,000 transactions", ...usual),
      row(
        "watch fan-out, events to 1,000 watches",
        "Events to 1,000 watches (one request is one event)",
        ...usual,
      ),
      row("lease keep-alive, benchmark, 10 x 10", "Lease keep-alive, 100 in flight", ...usual),
    ],
  },
  {
    title: "Start time, memory and maintenance",
    text: "These rows are for one member. The start time includes the election, whose timeout is random.",
    rows: [
      row(
        "a new member without calls",
        "Empty and idle",
        "start ms",
        "resident MiB",
        "private MiB",
        "CPU ms/s",
      ),
      row(
        "1,000,000 keys of 256 bytes",
        "Restart with 1,000,000 keys",
        "start ms",
        "start ms after kill -9",
        "resident MiB",
      ),
      row("range of 200 MiB under puts", "Range of 200 MiB under puts", "took ms", "memory / answer"),
      row(
        "Defragment of 256 MiB under puts, full",
        "Defragment 256 MiB under puts",
        "took ms",
        "no put answered, ms",
      ),
    ],
  },
];

/** The README's table. It stays short, and shows the losses as well as the wins. */
export const headline: readonly Row[] = [
  row(ordinaryPuts, "100 puts of 4 kB a second, mTLS, watchers", "CPU us/call", "p99 ms"),
  row(realPods, "Pods of 15 kB, mTLS, created by a real kube-apiserver", "CPU us/call"),
  row(productionPut, "Puts of 2 kB, mTLS, 16 in flight", "calls/s", "resident MiB"),
  row(productionRange, "Linearizable gets, mTLS, 16 in flight", "calls/s"),
  row(failover, "Failover after the leader is killed", "p50 ms"),
];

export function isOnPage(workload: string): boolean {
  return sections.some(({ rows }) => rows.some((one) => one.workload === workload));
}
