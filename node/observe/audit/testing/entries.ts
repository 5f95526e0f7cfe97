// Audit entries for tests.

import type { AuditEntry, KeyOperation } from "../../../api/audit/entry.ts";
import { emptyBytes } from "../../../lib/bytes.ts";

export function operationOf(
  op: KeyOperation["op"],
  key: string | Uint8Array,
  more: Partial<KeyOperation> = {},
): KeyOperation {
  return { op, key: Buffer.from(key), rangeEnd: emptyBytes, lease: undefined, deleted: undefined, ...more };
}

export function entryOf(fields: Partial<AuditEntry> = {}): AuditEntry {
  return {
    kind: "write",
    method: "KV.Put",
    user: "alice",
    client: { remote: "10.0.0.7:51234", commonName: undefined },
    subject: { keys: [operationOf("put", "/a")] },
    outcome: "ok",
    error: undefined,
    revision: 5,
    ...fields,
  };
}
