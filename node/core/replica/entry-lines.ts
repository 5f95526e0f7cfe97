// Builds etcd's log lines about the state that an entry changes: users and roles, alarms, and the cluster version.
// conf-changes.ts logs membership changes.

import { hexId } from "../../lib/ids.ts";
import type { LogLine } from "../../lib/log.ts";
import { compatibleVersions } from "../../lib/version.ts";
import { AlarmAction, type AlarmRequest, AlarmType, type InternalRaftRequest } from "../../wire/rpc.ts";
import type { Alarms } from "../apply/alarms.ts";
import { authChangeLine } from "../auth/auth-lines.ts";
import { formatVersion, isDowngrade, versionOf } from "../membership/cluster-version.ts";
import type { StateMachines } from "./machines.ts";
import { offeredDataVersion, type ReplicaOptions } from "./options.ts";

type Machines = Pick<StateMachines, "applier" | "members">;

export const noLines: readonly LogLine[] = [];

/** Returns the lines to log if the request succeeds. Call it before the request is applied. */
export function changeLines(
  request: Partial<InternalRaftRequest>,
  machines: Machines,
  options: ReplicaOptions,
): readonly LogLine[] {
  const { alarms, auth } = machines.applier;
  if (request.clusterVersionSet !== undefined)
    return versionLines(request.clusterVersionSet.ver, machines, options);
  const line = request.alarm === undefined ? authChangeLine(request, auth) : alarmLine(request.alarm, alarms);
  return line === undefined ? noLines : [line];
}

/** These are the messages of etcd 3.5. etcd 3.6 logs neither, so its log does not show when an alarm was active. */
function alarmLine({ action, memberID, alarm }: AlarmRequest, alarms: Alarms): LogLine | undefined {
  if (alarm === AlarmType.NONE) return undefined;
  const isActive = alarms.raised(alarm).some((one) => one.memberID === memberID);
  if (action !== (isActive ? AlarmAction.DEACTIVATE : AlarmAction.ACTIVATE)) return undefined;
  const name = Object.entries(AlarmType).find(([, type]) => type === alarm)?.[0] ?? String(alarm);
  const fields = { alarm: name, from: hexId(memberID) };
  return { level: "warn", message: isActive ? "alarm disarmed" : "alarm raised", fields };
}

function versionLines(
  ver: string,
  { applier, members }: Machines,
  options: ReplicaOptions,
): readonly LogLine[] {
  const version = versionOf(ver);
  const before = members.clusterVersion === undefined ? undefined : versionOf(members.clusterVersion);
  const ids = { "cluster-id": hexId(options.contents.clusterId), "local-member-id": hexId(options.nodeId) };
  const to = `${version.major}.${version.minor}`;
  if (before === undefined) {
    return [
      { level: "info", message: "set initial cluster version", fields: { ...ids, "cluster-version": to } },
    ];
  }
  const from = `${before.major}.${before.minor}`;
  if (from === to) return noLines;
  const updated: LogLine = {
    level: "info",
    message: "updated cluster version",
    fields: { ...ids, from, to },
  };
  if (!members.downgrade.isEnabled || !isDowngrade(before, version)) return [updated];
  // etcd's downgrade procedure waits for this line. The same entry lowers the storage version.
  const fields = {
    "target-version": formatVersion(version),
    "server-version": compatibleVersions[offeredDataVersion(options, applier.dataVersion)],
  };
  return [updated, { level: "info", message: "The server is ready to downgrade", fields }];
}
