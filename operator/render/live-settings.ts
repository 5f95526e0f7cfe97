// Settings that members reload while they run. Each is an annotation of the Pod, which the kubelet keeps in a file. None
// of this is part of the Pod template hash, so a change restarts no member.

import { must } from "../../node/common/lib.ts";
import { annotations } from "../api/group.ts";
import type * as k8s from "../lib/manifests.ts";
import { amountOf } from "../lib/quantity.ts";
import type { Observation } from "../model/observation.ts";
import { withVariables } from "./member-env.ts";

export const settingsVolume = "live-settings";
const mountPath = "/etc/etcdlike-settings";
/** The largest number that a member accepts as a limit. */
const limitMax = 10 ** 15 - 1;

export const liveAnnotations = [annotations.prefixQuotas, annotations.leaderPriority] as const;

/** Returns the annotations that a member's Pod should have. Those without a setting are left out. */
export function liveSettingsOf(
  { cluster: { spec }, zones }: Observation,
  name: string,
): Record<string, string> {
  const limit = (value: string | number | undefined) =>
    value === undefined ? undefined : Math.max(0, Math.min(limitMax, Math.floor(amountOf(value))));
  const quotas = (spec.prefixQuotas ?? []).map(({ prefix, bytes, keys }) => ({
    prefix,
    bytes: limit(bytes),
    keys: limit(keys),
  }));
  const preferred = spec.leadership?.preferredZones ?? [];
  const rank = preferred.indexOf(zones?.[name] ?? "");
  return {
    ...(quotas.length > 0 && { [annotations.prefixQuotas]: JSON.stringify(quotas) }),
    ...(rank >= 0 && { [annotations.leaderPriority]: String(preferred.length - rank) }),
  };
}

/** Mounts the files, which are empty while their annotations are missing. */
export function withLiveSettings(spec: k8s.PodSpec): k8s.PodSpec {
  const item = (path: string, annotation: string) => ({
    path,
    fieldRef: { fieldPath: `metadata.annotations['${annotation}']` },
  });
  const items = [
    item("prefix-quotas", annotations.prefixQuotas),
    item("leader-priority", annotations.leaderPriority),
  ];
  const [first, ...others] = spec.containers;
  const container = must(first, "a Pod has a container");
  const volumeMounts = [
    ...(container.volumeMounts ?? []),
    { name: settingsVolume, mountPath, readOnly: true },
  ];
  const mounted = {
    ...spec,
    containers: [{ ...container, volumeMounts }, ...others],
    volumes: [...(spec.volumes ?? []), { name: settingsVolume, downwardAPI: { items } }],
  };
  return withVariables(mounted, {
    ETCD_PREFIX_QUOTA_FILE: `${mountPath}/prefix-quotas`,
    ETCD_LEADER_PRIORITY_FILE: `${mountPath}/leader-priority`,
  });
}
