// The operator's requests to members. A real etcd and etcdlike must give the operator the same observations.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createPki } from "../../node/common/pki/issuer.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { freePort, scratchDir } from "../../node/lib/testing/scratch.ts";
import { buildVersion } from "../../node/lib/version.ts";
import { GrpcMembers } from "../../operator/member/grpc-members.ts";
import { releases } from "../release/version.ts";
import { type MemberKind, start } from "../tools/member.ts";
import { releasedProgram } from "../tools/released.ts";

for (const kind of ["etcd", "etcdlike"] satisfies readonly MemberKind[]) {
  test(`the operator probes ${kind}, adds a learner and removes it`, async (t) => {
    const member = await start({ kind });
    const members = new GrpcMembers();
    t.after(async () => {
      members.close();
      await member.stop();
    });
    const at = { address: member.endpoint };
    const { probe, memberList } = await members.probeMember(at);
    assert.ok(probe.hasResponded);
    assert.ok(memberList);
    assert.match(probe.version, /^3\.6\./);
    assert.deepEqual(
      [probe.leaderId, probe.isLearner, probe.isParticipating, probe.raftIndex > 0, probe.dbSizeBytes > 0],
      [probe.memberId, false, true, true, true],
    );
    assert.equal(memberList.clusterId, probe.clusterId);
    assert.deepEqual(memberList.members, [
      {
        id: probe.memberId,
        name: "default",
        peerUrl: member.peerUrl,
        clientUrls: [member.clientUrl],
        isLearner: false,
      },
    ]);

    const peerUrl = "http://127.0.0.1:1";
    // etcd considers itself connected only a few seconds after its start.
    await eventually("the learner is added", async () => {
      try {
        await members.addLearner(at, peerUrl);
        return true;
      } catch (error) {
        if (String(error).includes("unhealthy cluster")) return false;
        throw error;
      }
    });
    const added = (await members.probeMember(at)).memberList?.members.find((one) => one.peerUrl === peerUrl);
    assert.deepEqual([added?.name, added?.isLearner], ["", true]);
    await assert.rejects(members.addLearner(at, peerUrl), { isDoneAlready: true });
    const id = added?.id ?? "";
    await assert.rejects(members.promote(at, id), { isNotInSync: true });
    await members.remove(at, id);
    await assert.rejects(members.remove(at, id), { isDoneAlready: true });
    assert.equal((await members.probeMember(at)).memberList?.members.length, 1);

    assert.ok(probe.dbQuotaBytes > probe.dbSizeBytes);
    assert.deepEqual(await members.defragment(at), { isOver: true });
    await members.disarm(at, probe.memberId, "NOSPACE");
  });
}

for (const kind of ["etcd", "etcdlike"] satisfies readonly MemberKind[]) {
  test(`the operator connects to ${kind} with mutual TLS, and verifies the server name and the CA`, async (t) => {
    const dir = scratchDir(t);
    const pki = createPki();
    const validity = { notBeforeMs: Date.now() - 60_000, notAfterMs: Date.now() + 3_600_000 };
    const [ca, other] = [await pki.createCa("one", validity), await pki.createCa("other", validity)];
    // As with a Pod IP, the dialed address is not in the certificate.
    const serverName = "c-0.c-peer.default.svc";
    const server = await pki.issue(ca, { commonName: "c-0", hosts: [serverName], ...validity });
    const operator = await pki.issue(ca, { commonName: "operator", hosts: [], ...validity });
    const stranger = await pki.issue(other, { commonName: "operator", hosts: [], ...validity });
    const path = (name: string) => join(dir, name);
    await writeFile(path("tls.crt"), server.certPem);
    await writeFile(path("tls.key"), server.keyPem);
    await writeFile(path("ca.crt"), ca.certPem);
    const ports = { client: await freePort(), peer: await freePort() };
    const url = `https://127.0.0.1:${ports.client}`;
    const member = await start({
      kind,
      ports,
      flags: [
        ...["--listen-client-urls", url, "--advertise-client-urls", url],
        ...["--cert-file", path("tls.crt"), "--key-file", path("tls.key")],
        ...["--trusted-ca-file", path("ca.crt"), "--client-cert-auth=true"],
      ],
    });
    const members = new GrpcMembers();
    t.after(async () => {
      members.close();
      await member.stop();
    });
    const probeWith = async (shown: typeof operator, caPem: string, name: string) => {
      const tls = { caPem, certPem: shown.certPem, keyPem: shown.keyPem, serverName: name };
      return (await members.probeMember({ address: member.endpoint, tls })).probe.hasResponded;
    };
    assert.equal(await probeWith(operator, ca.certPem, serverName), true);
    assert.equal(await probeWith(operator, other.certPem + ca.certPem, serverName), true);
    assert.equal(
      await probeWith(operator, other.certPem, serverName),
      false,
      "a server certificate from another CA",
    );
    assert.equal(await probeWith(operator, ca.certPem, "c-1.c-peer.default.svc"), false, "another name");
    assert.equal(
      await probeWith(stranger, ca.certPem, serverName),
      false,
      "a client certificate from another CA",
    );
    assert.equal(
      (await members.probeMember({ address: member.endpoint })).probe.hasResponded,
      false,
      "clear text",
    );
  });
}

const previous = releases.at(-1) ?? assert.fail();
for (const [build, release] of [
  [previous.commit, previous.version],
  ["this checkout", buildVersion],
  ["etcd", undefined],
] as const) {
  test(`the operator's probe reports ${release ?? "no version"} as the etcdlike version of a member that runs ${build}`, async (t) => {
    const program = build === previous.commit ? { program: await releasedProgram(build) } : {};
    const member = await start({ kind: build === "etcd" ? "etcd" : "etcdlike", ...program });
    const members = new GrpcMembers();
    t.after(async () => {
      members.close();
      await member.stop();
    });
    const { probe } = await members.probeMember({
      address: member.endpoint,
      metricsAddress: member.endpoint,
    });
    assert.ok(probe.hasResponded);
    assert.equal(probe.release, release);
  });
}
