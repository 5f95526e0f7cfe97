// Random requests that change everything that an archive has to restore.

import { type MemberClient, RequestError } from "../../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { type LeaseId, leaseId } from "../../../node/lib/ids.ts";
import { SeededRandom } from "../../../node/lib/random.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { CompareResult, CompareTarget, type RequestOp } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";
import { put } from "./support.ts";

const { kv, lease, auth } = services;

/** Returns a function that makes one random change to keys, leases, users or history. */
export function workload(seed: number): (client: MemberClient) => Promise<unknown> {
  const random = new SeededRandom(seed);
  const key = () => `k/${random.below(4)}/${random.below(8)}`;
  const someLease = (): LeaseId => leaseId(BigInt(1 + random.below(6)));
  const someUser = () => `user${random.below(4)}`;
  const putOp = (name: string): RequestOp => ({
    request: { case: "requestPut", value: codecs.PutRequest.create({ key: utf8(name), value: utf8(key()) }) },
  });
  const changes: readonly ((client: MemberClient) => Promise<unknown>)[] = [
    (client) => put(client, key(), "v".repeat(random.below(3000))),
    (client) => put(client, key(), "leased", { lease: someLease() }),
    (client) => client.call(lease.leaseGrant, { ID: someLease(), TTL: 3_000 + random.below(100) }),
    (client) => client.call(lease.leaseRevoke, { ID: someLease() }),
    (client) => {
      const prefix = `k/${random.below(4)}`;
      return client.call(kv.deleteRange, {
        key: utf8(`${prefix}/`),
        rangeEnd: utf8(`${prefix}0`),
        prevKv: false,
      });
    },
    (client) => {
      const compare = codecs.Compare.create({
        ...{ key: utf8(key()), target: CompareTarget.VERSION, result: CompareResult.GREATER },
        targetUnion: { case: "version", value: 0 },
      });
      return client.call(kv.txn, {
        compare: [compare],
        success: [putOp("t/a"), putOp("t/b")],
        failure: [putOp(key())],
      });
    },
    (client) =>
      client.call(auth.userAdd, codecs.AuthUserAddRequest.create({ name: someUser(), password: key() })),
    (client) => client.call(auth.userDelete, { name: someUser() }),
    async (client) =>
      client.call(kv.compact, { revision: (await put(client, key(), "")) - random.below(5), physical: true }),
  ];
  const expected = /lease not found|lease already exists|user name|has been compacted/;
  return (client) =>
    changes[random.below(changes.length)]?.(client).catch((error: unknown) => {
      if (!(error instanceof RequestError) || !expected.test(error.details)) throw error;
    }) as Promise<unknown>;
}
