// The known differences between the logs of etcd and etcdlike on the tour, each with its reason.

interface Omission {
  readonly reason: string;
  /** Regular expressions for the start of a message. */
  readonly messages: readonly string[];
}

/** Informational messages of etcd that etcdlike does not log. A warning or an error never matches this table. */
export const omittedInfo: readonly Omission[] = [
  {
    reason: 'Steps of the start. "starting an etcd server" has the settings, and a step that fails is fatal.',
    messages: [
      "Initialize and start|server has already been initialized|configuring (peer|client) listeners|[Bb]ootstrap",
      "(re)?starting local member|enabled backend quota|starting initial election tick|starting with client TLS",
      "(successfully notified|notifying) init daemon|resolved URL Host|Skipping snapshot backend|cmux::serve",
    ],
  },
  {
    reason: "Internals of bbolt, the key index and the v2 store, which etcdlike does not have.",
    messages: [
      "Opening (db file|bbolt db)|opened backend db|restore consistentIndex|kvstore restored|recovered v[23]",
      "compact tree index|storing new hash|started to purge file|purged",
    ],
  },
  {
    reason:
      'Steps of a snapshot, between "sending database snapshot", "applying snapshot" and "applied snapshot".',
    messages: [
      "(sending|sent) merged snapshot|sent database snapshot to writer|saved database snapshot to disk",
      "applied incoming Raft snapshot|restor(ing|ed) |clos(ing|ed) old backend|remov(ing|ed) old peers",
      "add(ing|ed) peers from|recovered/added member|set cluster version from store|skip compaction since",
    ],
  },
  {
    reason: "Goroutines that start and stop. Added, removed, active and inactive peers are logged.",
    messages: [
      "(start|stopp)(ing|ed) (remote peer|HTTP pipelining|stream (reader|writer)|TCP streaming|serving peer)",
      "set message encoder|server has stopped; stopping",
    ],
  },
  {
    reason:
      'Repetitions of "updated cluster version", "added member" and their like. One entry sets both versions.',
    messages: [
      "(setting up initial|updating) cluster version|enabled capabilities|cluster version differs from storage",
      "updated storage version|Cluster version downgrade detected|applied a configuration change",
    ],
  },
  {
    reason: 'The steps of a slow request, which is logged as "apply request took too long".',
    messages: ["trace\\["],
  },
];

/** Warnings and errors of etcd that etcdlike does not log. */
export const omittedWarnings: readonly Omission[] = [
  {
    reason: "etcd logs these during a normal shutdown, when nothing has failed.",
    messages: [
      "setting up serving from embedded etcd failed|stopp(ing|ed) (in)?secure grpc server due to error",
      "server has stopped; skipping GoAttach|canceled sending merged snapshot|aborting cluster version update",
    ],
  },
  {
    reason: 'The end of a peer stream is logged as "lost TCP streaming connection with remote peer".',
    messages: ["closed TCP streaming connection|failed to close (remote peer )?connection"],
  },
  {
    reason: "The member or the client that sent the request gets the error, and reports it.",
    messages: ["failed to get hashKV|rejecting promote learner|failed to send database snapshot to writer"],
  },
  {
    reason: "etcd updates its storage version in a task that can run too early. etcdlike has no such task.",
    messages: ["Failed to detect schema version|failed to update storage version"],
  },
  {
    reason: "These are normal while a downgrade waits for the members, or just after the leader has changed.",
    messages: [
      "remotes server has mismatching etcd version|failed to get downgrade enabled status",
      "Current member isn't a leader|Failed to check current member's leadership|Ignore the lease revoking",
    ],
  },
];

/** Messages that both programs log only if the timing or the load of the machine causes them. */
export const occasionalMessages: readonly string[] = [
  "Skipped peer's hash",
  "cannot fetch hash from remote peer; local member is behind",
  "cannot fetch hash from slow remote peer",
  "dropped internal Raft message since sending buffer is full",
  "failed hash kv request",
  "failed to check hash KV",
  "failed to find remote peer in cluster",
  "failed to process Raft message",
  "failed to publish local member to cluster through raft",
  "failed to revoke lease",
  "failed to save incoming database snapshot",
  "failed to send database snapshot",
  "failed to update cluster version",
  "ignored out-of-date read index response; local node read indexes queueing up and waiting to be in sync with leader",
  "initialized peer connections; fast-forwarding election ticks",
  "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
  "leadership transfer failed",
  "prober detected unhealthy status",
  "prober found high clock drift",
  "rejected Raft message from removed member",
  "rejected stream from remote peer because it was removed",
  "skipped revision in compaction hash check; was not able to check all peers",
  "slow fdatasync",
  "timed out waiting for read index response (local node might have slow network)",
  "waiting for ReadIndex response took too long, retrying",
];

/** Fields of etcd that the same message of etcdlike lacks. */
export const omittedFields: readonly { readonly reason: string; readonly fields: RegExp }[] = [
  {
    reason: "They describe Go's runtime or etcd's code.",
    fields: /^(stacktrace|go-.*|git-sha|shouldApplyV3)$/,
  },
  {
    reason: "They repeat a setting, or follow from one.",
    fields:
      /^(timeout|publish-timeout|election-timeout|forward-duration|path|member-.*|wal-dir-dedicated|max-(cpu-.*|wals|snapshots)|discovery-.*|feature-gates|experimental-local-address|auto-compaction-interval|downgrade-check-interval)$/,
  },
  {
    reason: "They are details of etcd's peer transport.",
    fields: /^(round-tripper-name|rtt|incoming-snapshot-message-size(-bytes)?|download-took|active-peers)$/,
  },
];
