// Tests when `archive rehearse` compares KV hashes with a cluster. A stub plays the checked-in archive's cluster.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { unary } from "../../../network/grpc/routes.ts";
import { startGrpcServer } from "../../../network/grpc/testing/server.ts";
import { codecs } from "../../../wire/codecs.ts";
import { services } from "../../../wire/services.ts";
import { runInProcess } from "../../testing/run.ts";

const stored = join(import.meta.dirname, "..", "testing", "format-1");
const archived = { clusterId: 0xcdf818194e3a8c32n, revision: 7, hash: 1676296272 };

/** Returns the endpoint of a member that reports this KV hash. */
async function memberWith(t: TestContext, hash: number): Promise<string> {
  const header = codecs.ResponseHeader.create({ clusterId: archived.clusterId });
  const response = { header, hash, hashRevision: archived.revision, compactRevision: -1 };
  const server = startGrpcServer({
    routes: [
      unary(services.maintenance.hashKV, () => response),
      unary(services.cluster.memberList, () => ({ header, members: [] })),
    ],
    onUnexpected: assert.ifError,
  });
  const listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
  t.after(() => {
    listener.close();
    return server.stop(0);
  });
  return `127.0.0.1:${(listener.address() as AddressInfo).port}`;
}

async function rehearse(environment: Readonly<Record<string, string>>, ...flags: readonly string[]) {
  const { stdout, stderr } = await runInProcess(["archive", "rehearse", stored, ...flags], { environment });
  assert.notEqual(stdout, "", stderr);
  return JSON.parse(stdout).verification;
}

test("ETCDCTL_ENDPOINTS makes a rehearsal compare KV hashes, as --endpoints does", async (t) => {
  const [equal, different] = [await memberWith(t, archived.hash), await memberWith(t, 1)];
  const { isSound, isCompared } = await rehearse({ ETCDCTL_ENDPOINTS: equal });
  assert.deepEqual({ isSound, isCompared }, { isSound: true, isCompared: true });
  for (const verification of [
    await rehearse({ ETCDCTL_ENDPOINTS: different }),
    await rehearse({ ETCDCTL_ENDPOINTS: equal }, `--endpoints=${different}`),
  ]) {
    assert.equal(verification.isSound, false);
    assert.match(verification.message, /but that of the cluster is 1$/);
  }
});

test("a trial restore reports that it compared no KV hash if it has no endpoints or targets an earlier revision", async (t) => {
  const environment = { ETCDCTL_ENDPOINTS: await memberWith(t, 1) };
  for (const { isSound, isCompared } of [await rehearse({}), await rehearse(environment, "--to-revision=3")])
    assert.deepEqual({ isSound, isCompared }, { isSound: true, isCompared: false });
});
