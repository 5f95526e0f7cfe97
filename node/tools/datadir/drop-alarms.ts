// A restore replaces all members, so their alarms no longer apply. An alarm that stayed would block the new cluster's writes.

import { Alarms } from "../../core/apply/alarms.ts";
import type { Backend } from "../../lib/backend.ts";
import { hexId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { alarmName } from "../../wire/alarm-text.ts";
import { AlarmAction } from "../../wire/rpc.ts";

export function dropAlarms(backend: Backend, log: Logger): void {
  const alarms = new Alarms(backend);
  for (const alarm of alarms.raised()) {
    alarms.apply({ ...alarm, action: AlarmAction.DEACTIVATE });
    log.warn(`dropped a ${alarmName(alarm)} alarm of the old cluster`, {
      "member-id": hexId(alarm.memberID),
    });
  }
}
