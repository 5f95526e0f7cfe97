import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createProxy } from "node:http";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { endpointOf, sourceEndpointOf } from "../clusters/endpoint.ts";
import { alarmsOf, GrpcMembers, reasonOf } from "./grpc-members.ts";
import { MemberError } from "./port.ts";

test("parses alarms from the errors of a Status response", () => {
  assert.deepEqual(alarmsOf(["memberID:10501334649042878790 alarm:NOSPACE ", "etcdserver: no leader"]), [
    { memberId: "91bc3c398fb3c146", alarm: "NOSPACE" },
  ]);
  // Without a majority, etcd raises CORRUPT for member 0, and the text omits the zero.
  assert.deepEqual(alarmsOf(["alarm:CORRUPT "]), [{ memberId: "0", alarm: "CORRUPT" }]);
});

test("describes the same kind of failure with the same text every time", () => {
  const deadline = (seconds: string) =>
    reasonOf(new MemberError(4, `Deadline exceeded after ${seconds}s,LB pick: 0.001s`, "Maintenance/Status"));
  assert.equal(deadline("5.003"), "no response within 5 s");
  assert.equal(deadline("5.007"), deadline("5.003"));
  assert.equal(
    reasonOf(new MemberError(14, "No connection established. Last error: x", "y")),
    "it is unreachable",
  );
  assert.equal(reasonOf(new MemberError(9, "etcdserver: not leader", "y")), "etcdserver: not leader");
});

test("reports an unreachable member in the probe result instead of throwing", async (t) => {
  const members = new GrpcMembers();
  t.after(() => members.close());
  assert.deepEqual(await members.probeMember({ address: "127.0.0.1:1" }), {
    probe: { hasResponded: false, error: "it is unreachable" },
  });
});

test("closes the connection to a member that has not been called for three minutes", async (t) => {
  let nowMs = 0;
  const members = new GrpcMembers({ nowMs: () => nowMs });
  t.after(() => members.close());
  const listen = async () => {
    const server = createServer((_request, response) => response.writeHead(404).end());
    const member = { address: "", opened: 0, closed: 0 };
    server.on("session", (session) => {
      member.opened++;
      session.on("close", () => member.closed++);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    return Object.assign(member, { address: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  };
  const [removed, current] = [await listen(), await listen()];
  await members.probeMember(removed);
  for (; nowMs <= 240_000; nowMs += 60_000) await members.probeMember(current);
  await eventually("the unused connection is closed", () => removed.closed === 1);
  assert.deepEqual([current.opened, current.closed], [1, 0]);
});

test("distinguishes errors for a change that was already made from errors that need a retry", () => {
  const errorOf = (text: string) => new MemberError(9, text, "x");
  assert.equal(errorOf("etcdserver: member not found").isDoneAlready, true);
  assert.equal(errorOf("etcdserver: Peer URLs already exists").isDoneAlready, true);
  assert.equal(errorOf("etcdserver: member ID already exist").isDoneAlready, true);
  assert.equal(errorOf("etcdserver: can only promote a learner member").isDoneAlready, true);
  const notInSync = errorOf("etcdserver: can only promote a learner member which is in sync with leader");
  assert.equal(notInSync.isDoneAlready, false);
  assert.equal(notInSync.isNotInSync, true);
  assert.equal(errorOf("etcdserver: unhealthy cluster").isUnhealthyCluster, true);
});

test("connects to a member's Pod without the proxy, and to a migration's source through it", async (t) => {
  const tunnels: string[] = [];
  const proxy = createProxy().on("connect", ({ url = "" }, socket) => {
    tunnels.push(url);
    socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const { port } = proxy.address() as AddressInfo;
  process.env["https_proxy"] = `http://127.0.0.1:${port}`;
  const members = new GrpcMembers();
  t.after(() => {
    delete process.env["https_proxy"];
    members.close();
    proxy.close();
  });
  const { cluster, pods } = observationOf({});
  // Linux connects this address to the machine itself, but it does not count as loopback.
  const context = {
    cluster,
    pods: pods.map((pod) => ({ ...pod, address: "0.0.0.0" })),
    access: undefined,
    logins: [],
  };
  const member = endpointOf(context, "c-0");
  await members.probeMember({ ...member, address: `0.0.0.0:${port}` });
  assert.deepEqual(tunnels, []);
  await members.probeMember(sourceEndpointOf({ ...context, source: {} }, "http://etcd.invalid:2379"));
  assert.equal(tunnels[0], "etcd.invalid:2379");
});
