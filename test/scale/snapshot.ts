// Saves a snapshot with etcdctl, as an administrator does.
import { etcdctl } from "../tools/etcdctl.ts";
import type { Member } from "../tools/member.ts";

export async function saveSnapshot(member: Member, file: string): Promise<void> {
  await etcdctl(member, "--command-timeout=600s", "snapshot", "save", file);
}
