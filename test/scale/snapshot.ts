// Snapshots taken the way operators take them.
import { etcdctl } from "../tools/etcdctl.ts";
import type { Member } from "../tools/member.ts";

export async function saveSnapshot(member: Member, file: string): Promise<void> {
  await etcdctl(member, "--command-timeout=600s", "snapshot", "save", file);
}
