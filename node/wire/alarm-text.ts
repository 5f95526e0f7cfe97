// Formats alarms as etcd prints an AlarmMember message, for the Status response, logs, health checks and metrics.

import { type AlarmMember, AlarmType } from "./rpc.ts";

const alarmNames: ReadonlyMap<number, string> = new Map(
  Object.entries(AlarmType).map(([name, number]) => [number, name]),
);

/** Returns the name of the alarm's type, such as "NOSPACE". */
export function alarmName({ alarm }: Pick<AlarmMember, "alarm">): string {
  return alarmNames.get(alarm) ?? String(alarm);
}

/** Formats an alarm, for example as "memberID:7 alarm:NOSPACE ". A member ID of zero is omitted. */
export function alarmText(alarm: AlarmMember): string {
  const member = alarm.memberID === 0n ? "" : `memberID:${BigInt.asUintN(64, alarm.memberID)} `;
  return `${member}alarm:${alarmName(alarm)} `;
}
