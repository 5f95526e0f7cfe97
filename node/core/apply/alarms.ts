// Tracks the active alarms, by member and type. They are persisted in the store, so they survive a restart.

import type { Backend, BackendReader } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import type { NodeId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { AlarmAction, type AlarmMember, type AlarmRequest, AlarmType } from "../../wire/rpc.ts";

export function readAlarms(reader: BackendReader): AlarmMember[] {
  const raised: AlarmMember[] = [];
  const cursor = reader.cursor("alarm", { start: emptyBytes });
  while (cursor.next()) raised.push(codecs.AlarmMember.decode(cursor.key));
  cursor.close();
  return raised;
}

export class Alarms {
  readonly #backend: Backend;
  #active: AlarmMember[] = [];

  constructor(backend: Backend) {
    this.#backend = backend;
    this.restored();
  }

  /** Reads the alarms again after the store was replaced. */
  restored(): void {
    this.#active = readAlarms(this.#backend);
  }

  /** Returns the active alarms of one type, or all of them for NONE. */
  raised(alarm: number = AlarmType.NONE): readonly AlarmMember[] {
    return alarm === AlarmType.NONE ? this.#active : this.#active.filter((one) => one.alarm === alarm);
  }

  get isEmpty(): boolean {
    return this.#active.length === 0;
  }

  has(alarm: number): boolean {
    return this.#active.some((one) => one.alarm === alarm);
  }

  /** Applies a request, and returns the alarms that it activated, disarmed or listed. */
  apply({ action, memberID, alarm }: AlarmRequest): readonly AlarmMember[] {
    if (action === AlarmAction.ACTIVATE) {
      if (alarm === AlarmType.NONE) return [];
      return [this.#raise(memberID, alarm)];
    }
    if (action === AlarmAction.DEACTIVATE) return this.#disarm(memberID, alarm);
    return this.raised(alarm);
  }

  #raise(memberID: NodeId, alarm: number): AlarmMember {
    const known = this.#find(memberID, alarm);
    if (known !== undefined) return known;
    const raised = codecs.AlarmMember.create({ memberID, alarm });
    this.#active = [...this.#active, raised];
    this.#backend.put("alarm", codecs.AlarmMember.encode(raised), emptyBytes);
    return raised;
  }

  /**
   * Disarms the alarm with exactly this member ID and type. NONE is not a wildcard here. Member 0 is an ordinary ID,
   * which clients use for alarms that belong to no member.
   */
  #disarm(memberID: NodeId, alarm: number): readonly AlarmMember[] {
    const known = this.#find(memberID, alarm);
    if (known === undefined) return [];
    this.#active = this.#active.filter((one) => one !== known);
    this.#backend.delete("alarm", codecs.AlarmMember.encode(known));
    return [known];
  }

  #find(memberID: NodeId, alarm: number): AlarmMember | undefined {
    return this.#active.find((one) => one.memberID === memberID && one.alarm === alarm);
  }
}
