// Returns the variables of `/debug/vars`, which have the names that etcd gives them.

import { memoryUsage } from "node:process";
import type { Status } from "../../core/raft/raw-node.ts";
import { descriptorLimit } from "../../observe/descriptors.ts";

export function debugVars(raft: Status, commandLine: readonly string[]): Readonly<Record<string, unknown>> {
  const { rss, heapTotal, heapUsed } = memoryUsage();
  return {
    cmdline: commandLine,
    file_descriptor_limit: descriptorLimit(),
    // Go's field names, filled with the closest Node equivalents.
    memstats: { Alloc: heapUsed, Sys: rss, HeapAlloc: heapUsed, HeapSys: heapTotal },
    "raft.status": {
      id: raft.id.toString(16),
      term: raft.hardState.term,
      vote: raft.hardState.vote.toString(16),
      commit: raft.hardState.commit,
      lead: raft.lead.toString(16),
      raftState: raft.state,
      applied: raft.applied,
      progress: Object.fromEntries(
        raft.progress.map(({ id, match, next, state }) => [id.toString(16), { match, next, state }]),
      ),
      leadtransferee: raft.leadTransferee.toString(16),
    },
  };
}
