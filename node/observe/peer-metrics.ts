// The metrics etcd_network_*, which the peer adapter reports with one series for each peer.

import { hexId, type NodeId } from "../lib/ids.ts";
import type { PeerMetrics } from "../network/peer/port.ts";
import type { MetricFactory } from "./families.ts";
import { CounterValue, expBuckets, HistogramValue, histogramFamily, type Labels } from "./instruments.ts";

type LabelName = "To" | "From" | "Remote";

/** The maximum number of peers with their own time series, as a sender can claim any ID. The rest share one series. */
const peersMax = 64;
const otherPeersLabel = "others";

/** Holds one counter or histogram per peer for a metric, and creates it on first use. */
class ByPeer<T> {
  readonly #children = new Map<string, readonly [Labels, T]>();
  readonly #labelsOf: (peer: string) => Labels;
  readonly #create: () => T;

  constructor(labelsOf: (peer: string) => Labels, create: () => T) {
    this.#labelsOf = labelsOf;
    this.#create = create;
  }

  of(peer: string): T {
    const known = this.#children.get(peer);
    if (known !== undefined) return known[1];
    if (this.#children.size >= peersMax && peer !== otherPeersLabel) return this.of(otherPeersLabel);
    const created = this.#create();
    this.#children.set(peer, [this.#labelsOf(peer), created]);
    return created;
  }

  values(): Iterable<readonly [Labels, T]> {
    return this.#children.values();
  }
}

/** Creates the metrics. Call this once, when the member knows its id. */
export function peerMetrics({ families }: Pick<MetricFactory, "families">, local: NodeId): PeerMetrics {
  const localId = hexId(local);
  const labelsBy =
    (label: LabelName) =>
    (peer: string): Labels =>
      label === "Remote" ? { Local: localId, Remote: peer } : { [label]: peer };
  const counter = (
    name: string,
    help: string,
    label: LabelName,
    type: "counter" | "gauge" = "counter",
  ): ByPeer<CounterValue> => {
    const children = new ByPeer(labelsBy(label), () => new CounterValue());
    const samples = () => [...children.values()].map(([labels, { value }]) => ({ labels, value }));
    families.push({ name: `etcd_network_${name}`, help, type, samples });
    return children;
  };
  const histogram = (
    name: string,
    help: string,
    label: LabelName,
    bounds: readonly number[],
  ): ByPeer<HistogramValue> => {
    const children = new ByPeer(labelsBy(label), () => new HistogramValue(bounds));
    families.push(histogramFamily(`etcd_network_${name}`, help, () => children.values()));
    return children;
  };
  const snapshots = (kind: "send" | "receive", label: "To" | "From") => {
    const inFlight = counter(`snapshot_${kind}_inflights_total`, "Snapshots under way.", label, "gauge");
    const successes = counter(`snapshot_${kind}_success`, "Snapshots that arrived.", label);
    const failures = counter(`snapshot_${kind}_failures`, "Snapshots that failed.", label);
    const durations = histogram(
      `snapshot_${kind}_total_duration_seconds`,
      "Time of a snapshot.",
      label,
      expBuckets(0.1, 10),
    );
    return {
      rejected: (peer: string) => failures.of(peer).increment(),
      started: (peer: string) => inFlight.of(peer).increment(),
      ended(peer: string, seconds: number | undefined): void {
        inFlight.of(peer).increment(-1);
        (seconds === undefined ? failures : successes).of(peer).increment();
        if (seconds !== undefined) durations.of(peer).observe(seconds);
      },
    };
  };

  const active = counter("active_peers", "Peers within reach.", "Remote", "gauge");
  const disconnected = counter("disconnected_peers_total", "Losses of a peer.", "Remote");
  const sentBytes = counter("peer_sent_bytes_total", "Bytes sent to peers.", "To");
  const receivedBytes = counter("peer_received_bytes_total", "Bytes received from peers.", "From");
  const sentFailures = counter("peer_sent_failures_total", "Failures to send to peers.", "To");
  const receivedFailures = counter("peer_received_failures_total", "Failures to receive from peers.", "From");
  const roundTrips = histogram(
    "peer_round_trip_time_seconds",
    "Round trips to peers.",
    "To",
    expBuckets(0.0001, 16),
  );
  const sends = snapshots("send", "To");
  const receives = snapshots("receive", "From");
  return {
    sentBytes: (to, bytes) => sentBytes.of(to).increment(bytes),
    receivedBytes: (from, bytes) => receivedBytes.of(from).increment(bytes),
    sentFailure: (to) => sentFailures.of(to).increment(),
    receivedFailure: (from) => receivedFailures.of(from).increment(),
    active(remote, isActive) {
      active.of(remote).increment(isActive ? 1 : -1);
      if (!isActive) disconnected.of(remote).increment();
    },
    roundTripSeconds: (to, seconds) => roundTrips.of(to).observe(seconds),
    snapshotSendStarted: sends.started,
    snapshotSendEnded: sends.ended,
    snapshotReceiveRejected: receives.rejected,
    snapshotReceiveStarted: receives.started,
    snapshotReceiveEnded: receives.ended,
  };
}
