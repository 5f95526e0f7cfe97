// Converts declared permissions to etcd's form, with a key and a range end in bytes.
import type { DeclaredPermission } from "../../../api/accounts.ts";
import type { Permission } from "../../../model/accounts.ts";

const openRangeEnd = "00";

/** Returns one permission per range. If a range is declared twice, the access types are combined. */
export function permissionsOf(declared: readonly DeclaredPermission[]): readonly Permission[] {
  const found = new Map<string, Permission>();
  for (const { access, ...keys } of declared) {
    const range = rangeOf(keys);
    const name = `${range.key}-${range.rangeEnd}`;
    const other = found.get(name);
    const isBoth = other !== undefined && other.access !== access;
    found.set(name, { access: isBoth ? "ReadWrite" : access, ...range });
  }
  return [...found.values()];
}

function rangeOf({
  key,
  prefix,
  range,
}: Omit<DeclaredPermission, "access">): Pick<Permission, "key" | "rangeEnd"> {
  if (key !== undefined) return { key: hexOf(key), rangeEnd: "" };
  if (prefix !== undefined) return { key: firstKeyOf(prefix), rangeEnd: endOfPrefix(prefix) };
  const to = range?.to;
  return { key: firstKeyOf(range?.from ?? ""), rangeEnd: to === undefined ? openRangeEnd : hexOf(to) };
}

/** Keys cannot be empty, so the lowest key is a single zero byte. */
function firstKeyOf(text: string): string {
  return text === "" ? "00" : hexOf(text);
}

/** Returns the first key after all keys with this prefix. UTF-8 has no 0xff byte, so the last byte can always be incremented. */
function endOfPrefix(prefix: string): string {
  const bytes = new TextEncoder().encode(prefix);
  const last = bytes.length - 1;
  if (last < 0) return openRangeEnd;
  bytes[last] = (bytes[last] ?? 0) + 1;
  return hexOfBytes(bytes);
}

function hexOf(text: string): string {
  return hexOfBytes(new TextEncoder().encode(text));
}

function hexOfBytes(bytes: Uint8Array): string {
  return [...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}
