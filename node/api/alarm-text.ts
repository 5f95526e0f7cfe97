// Formats alarms as Go prints the message, for the Status response, log lines, health checks and metrics.

import { type AlarmMember, AlarmType } from "../wire/rpc.ts";

const names: ReadonlyMap<number, string> = new Map(
  Object.entries(AlarmType).map(([name, number]) => [number, name]),
);

/** For example "NOSPACE". */
export function alarmName({ alarm }: Pick<AlarmMember, "alarm">): string {
  return names.get(alarm) ?? String(alarm);
}

/** For example "memberID:7 alarm:NOSPACE ". A member ID of zero is omitted. */
export function alarmText(alarm: AlarmMember): string {
  const member = alarm.memberID === 0n ? "" : `memberID:${BigInt.asUintN(64, alarm.memberID)} `;
  return `${member}alarm:${alarmName(alarm)} `;
}
