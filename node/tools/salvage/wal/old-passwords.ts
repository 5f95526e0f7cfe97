// etcd 3.4 writes a new password into its WAL in clear text, and each member hashes it. A member of etcdlike rejects such an
// entry, because its peers would get another hash. A salvage has no peers.

import type { Operations } from "../../../core/apply/applier.ts";
import { readEntry } from "../../../core/apply/entry.ts";
import { textOf, utf8 } from "../../../lib/bytes.ts";
import { codecs } from "../../../wire/codecs.ts";
import type { Entry } from "../../../wire/raft.ts";
import { hashPassword } from "../../datadir/root-password.ts";
import { unlessDamaged } from "../damage.ts";
import { operationsOf } from "./requests.ts";

/** Like `operationsOf`, but replaces a password in clear text with its hash. */
export async function withHashedPassword(entry: Entry): Promise<Operations> {
  const request = unlessDamaged(() => codecs.InternalRaftRequest.decode(entry.data));
  const name = request?.authUserAdd === undefined ? "authUserChangePassword" : "authUserAdd";
  const change = request?.[name];
  if (request === undefined || change === undefined) return operationsOf(entry);
  const hashedPassword = btoa(textOf(await hashPassword(utf8(change.password))));
  const data = codecs.InternalRaftRequest.encode({
    ...request,
    [name]: { ...change, password: "", hashedPassword },
  });
  return readEntry({ index: entry.index, data });
}
