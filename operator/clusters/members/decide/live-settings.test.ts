// Tests the settings that members reload: prefix quotas and leader priorities.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Observation } from "../../../model/observation.ts";
import { podOf, templateHashOf } from "../../../render/pod.ts";
import { decide } from "../../decide/decide.ts";
import { observationOf } from "../../decide/testing/situation.ts";

const [quotas, priority] = ["etcdlike.io/prefix-quotas", "etcdlike.io/leader-priority"];
const version = "0.6.0";
const prefixQuotas = [
  { prefix: "/t/*/", bytes: "1Mi" },
  { prefix: "/few/", keys: 3 },
];
const leadership = { preferredZones: ["b", "a"] };

/** Applies the operator's Pod updates, and returns the annotations at which it stops. */
function settled(first: Observation): unknown[] {
  let observation = first;
  for (let i = 0; i < 10; i++) {
    const { action } = decide(observation);
    if (action === undefined) return observation.pods.map((pod) => pod.liveSettings ?? {});
    assert.ok(action.kind === "UpdatePod", action.kind);
    const pods = observation.pods.map((pod) => {
      const entries = Object.entries({
        ...pod.liveSettings,
        ...(pod.name === action.name && action.liveSettings),
      });
      return {
        ...pod,
        liveSettings: Object.fromEntries(
          entries.flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
        ),
      };
    });
    observation = { ...observation, pods };
  }
  return assert.fail("the operator does not settle");
}

test("prefix quotas and preferred zones reach the Pods as annotations, and restart no member", () => {
  const observation = observationOf({ spec: { version, prefixQuotas, leadership } });
  const text = '[{"prefix":"/t/*/","bytes":1048576},{"prefix":"/few/","keys":3}]';
  assert.deepEqual(settled({ ...observation, zones: { "c-0": "a", "c-1": "b", "c-2": "far" } }), [
    { [quotas]: text, [priority]: "1" },
    { [quotas]: text, [priority]: "2" },
    { [quotas]: text },
  ]);
  assert.equal(podOf(observation, "c-0", "existing").metadata.annotations?.[quotas], text);
  assert.equal(
    templateHashOf(observation, "c-0"),
    templateHashOf(observationOf({ spec: { version } }), "c-0"),
  );
});

test("removed quotas are removed from the Pods, but priorities stay while the zones cannot be read", () => {
  const observation = observationOf({ spec: { version, leadership } });
  const pods = observation.pods.map((pod) => ({ ...pod, liveSettings: { [quotas]: "[]", [priority]: "1" } }));
  assert.deepEqual(settled({ ...observation, pods, zones: undefined }), Array(3).fill({ [priority]: "1" }));
  assert.deepEqual(settled({ ...observation, pods, zones: {} }), [{}, {}, {}]);
});

test("compacts near the quota by default only in clusters that were created since 0.3.0", () => {
  const isOn = (spec: object, status: object) =>
    podOf(
      observationOf({ spec: { version, ...spec }, status }),
      "c-0",
      "existing",
    ).spec.containers[0]?.env?.some(({ name }) => name === "ETCD_COMPACT_NEAR_QUOTA");
  const created = { createdByRelease: "0.4.0" };
  assert.deepEqual([isOn({}, created), isOn({}, {})], [true, false]);
  assert.deepEqual(
    [
      isOn({ options: { compactNearQuota: true } }, {}),
      isOn({ options: { compactNearQuota: false } }, created),
    ],
    [true, false],
  );
});
