// Reads everything that a member serves. It uses the JSON gateway, so no codec of this project is involved.
import { type Member, type MemberKind, start } from "../../tools/member.ts";

export interface KeyState {
  /** In base64. */
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** The lease ID in decimal, or "0". */
  readonly lease: string;
}

export interface ServedState {
  readonly revision: number;
  /** Each character of a name is one byte of the key. */
  readonly keys: ReadonlyMap<string, KeyState>;
  /** The granted TTL in seconds, by lease ID. */
  readonly leases: ReadonlyMap<string, number>;
}

interface RangeResponse {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly Partial<
    Record<"key" | "value" | "create_revision" | "mod_revision" | "version" | "lease", string>
  >[];
}

const quickStartFlags = ["--unsafe-no-fsync", "--heartbeat-interval=5", "--election-timeout=50"];

/** Starts a member on the directory, which modifies it. A start renews every lease, so none expires during `use`. */
export async function withMember<T>(
  kind: MemberKind,
  dataDir: string,
  use: (member: Member) => Promise<T>,
): Promise<T> {
  const member = await start({ kind, dataDir, flags: quickStartFlags, readyTimeoutMs: 20_000 });
  try {
    return await use(member);
  } finally {
    await member.kill();
    await member.stop();
  }
}

/** `token` is needed if authentication is enabled. */
export async function servedState(member: Member, token?: string): Promise<ServedState> {
  const all = { key: btoa("\0"), range_end: btoa("\0") };
  const { header, kvs = [] } = await post<RangeResponse>(member, "kv/range", all, token);
  const keys = new Map<string, KeyState>();
  for (const { key = "", value = "", create_revision = 0, mod_revision = 0, version = 0, lease = "0" } of kvs)
    keys.set(atob(key), {
      value,
      createRevision: Number(create_revision),
      modRevision: Number(mod_revision),
      version: Number(version),
      lease,
    });
  return { revision: Number(header.revision), keys, leases: await leasesOf(member, token) };
}

async function leasesOf(member: Member, token: string | undefined): Promise<Map<string, number>> {
  const { leases = [] } = await post<{ leases?: { ID?: string }[] }>(member, "lease/leases", {}, token);
  const ttls = new Map<string, number>();
  for (const { ID = "0" } of leases) {
    const { grantedTTL } = await post<{ grantedTTL?: string }>(member, "lease/timetolive", { ID }, token);
    ttls.set(ID, Number(grantedTTL ?? 0));
  }
  return ttls;
}

export async function post<T>(member: Member, path: string, body: object, token?: string): Promise<T> {
  const response = await fetch(`${member.clientUrl}/v3/${path}`, {
    method: "POST",
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(30_000),
  });
  if (!response.ok) throw new Error(`${path} failed with ${response.status}: ${await response.text()}`);
  return (await response.json()) as T;
}
