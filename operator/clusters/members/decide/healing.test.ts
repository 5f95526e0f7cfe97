// Tests the messages of healing decisions, and that timestamps from a skewed clock block nothing.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { Observation } from "../../../model/observation.ts";
import { decide } from "../../decide/decide.ts";
import { observationOf } from "../../decide/testing/situation.ts";

const conditionOf = ({ conditions }: ClusterStatus, type: string) =>
  conditions?.find((one) => one.type === type);

function withStatus(observation: Observation, status: Partial<ClusterStatus>): Observation {
  const { cluster } = observation;
  return { ...observation, cluster: { ...cluster, status: { ...cluster.status, ...status } } };
}

test("truncates a long scheduler message, so that status.operation.reason stays within 256 characters", () => {
  const schedulerMessage = "0/9 nodes are available: 9 node(s) had volume node affinity conflict. ".repeat(
    20,
  );
  const situation = {
    unreachable: ["c-1"],
    unhealthySeconds: 1_000,
    unschedulable: { "c-1": schedulerMessage },
  };
  const { step, status } = decide(observationOf(situation));
  assert.equal(step.kind, "Begin");
  assert.match(
    status.operation?.reason ?? "",
    /^it has not been healthy since 2026-01-01T11:43:20Z: its Pod/,
  );
  assert.ok((status.operation?.reason.length ?? 0) <= 256);
});

test("the reason why a member cannot be replaced is stable across reconciles, so only one Event is emitted", () => {
  const observation = observationOf({
    replicas: 1,
    unreachable: ["c-0"],
    unhealthySeconds: 1_000,
    leader: "c-0",
  });
  const first = decide(observation);
  assert.equal(first.step.kind === "Wait" && first.step.reason, "DataLost");
  const later = decide({ ...withStatus(observation, first.status), nowMs: observation.nowMs + 10_000 });
  assert.equal(
    conditionOf(later.status, "Progressing")?.message,
    conditionOf(first.status, "Progressing")?.message,
  );
});

test("timestamps in the future do not block healing", () => {
  const tomorrow = "2026-01-02T12:00:00Z";
  const observation = observationOf({ unreachable: ["c-1"], unhealthySeconds: -86_400 });
  const ahead = { lastProbeTime: tomorrow, retryAfter: tomorrow, replacedAt: [tomorrow, tomorrow] };
  const { status } = decide(withStatus(observation, ahead));
  // Another operator would take over the cluster if this time stopped advancing.
  assert.equal(status.lastProbeTime, "2026-01-01T12:00:00Z");
  assert.equal(status.members?.find(({ name }) => name === "c-1")?.since, "2026-01-01T12:00:00Z");
  const later = decide({ ...withStatus(observation, status), nowMs: observation.nowMs + 901_000 });
  assert.equal(later.step.kind === "Begin" && later.step.operation.type, "Replace");
});
