import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { hexId, nodeId } from "../../lib/ids.ts";
import { changeOf, confChangeOf, validateChange } from "./change.ts";
import { bootstrapClusterId, bootstrapMemberId } from "./identity.ts";
import { decodeMember, encodeMember, type Member } from "./member.ts";
import type { Members } from "./members.ts";
import { encodeV2Document } from "./v2-document.ts";

const sha1 = (bytes: Uint8Array): Uint8Array => createHash("sha1").update(bytes).digest();

const member: Member = {
  id: nodeId(13668033151171901709n),
  name: "default",
  peerUrls: ["http://127.0.0.1:23801"],
  clientUrls: ["http://127.0.0.1:23791"],
  isLearner: false,
};

test("the member ID and cluster ID equal the IDs that etcd 3.6.14 derives from the same flags", () => {
  const id = bootstrapMemberId(member.peerUrls, "etcd-cluster", sha1);
  assert.equal(hexId(id), "bdae9bbc11dd390d");
  assert.equal(hexId(bootstrapClusterId([id], sha1)), "d1cfaf999eb97a2a");
});

test("the order in which peer URLs and members are given changes no id", () => {
  const urls = ["http://b:2380", "http://a:2380"];
  assert.equal(bootstrapMemberId(urls, "t", sha1), bootstrapMemberId([...urls].reverse(), "t", sha1));
  const ids = [nodeId(2n), nodeId(0xf000000000000000n), nodeId(1n)];
  assert.equal(bootstrapClusterId(ids, sha1), bootstrapClusterId([...ids].reverse(), sha1));
});

test("encodes a member as the same JSON bytes as etcd", () => {
  assert.equal(
    encodeMember(member),
    '{"id":13668033151171901709,"peerURLs":["http://127.0.0.1:23801"],"name":"default","clientURLs":["http://127.0.0.1:23791"]}',
  );
  assert.equal(
    encodeMember({ ...member, name: "", clientUrls: [], isLearner: true }),
    '{"id":13668033151171901709,"peerURLs":["http://127.0.0.1:23801"],"isLearner":true}',
  );
  assert.match(encodeMember({ ...member, name: "a<b&\u2028" }), /"name":"a\\u003cb\\u0026\\u2028"/);
});

test("a member ID above 2^53 survives an encoding round trip", () => {
  const read = decodeMember(encodeMember(member));
  assert.equal(read.id, member.id);
  assert.deepEqual(read, member);
});

test("rejects an invalid member document and quotes it in the error", () => {
  assert.throws(() => decodeMember('{"id":"x"}'), /expected an integer id: \{"id":"x"\}/);
  assert.throws(() => decodeMember("[1]"), /expected an integer id/);
  assert.throws(() => decodeMember('{"id":1,"peerURLs":[3]}'), /expected a string/);
});

test("the v2store JSON contains every member's attributes and the cluster version", () => {
  const document = JSON.parse(
    encodeV2Document([member, { ...member, id: nodeId(1n), isLearner: true }], "3.6.0"),
  );
  const members = document.Root.Children["0"].Children.members.Children;
  assert.deepEqual(Object.keys(members).sort(), ["1", "bdae9bbc11dd390d"]);
  assert.equal(
    members["1"].Children.raftAttributes.Value,
    '{"peerURLs":["http://127.0.0.1:23801"],"isLearner":true}',
  );
  assert.equal(
    members["bdae9bbc11dd390d"].Children.attributes.Value,
    '{"name":"default","clientURLs":["http://127.0.0.1:23791"]}',
  );
  assert.equal(document.Root.Children["0"].Children.version.Value, "3.6.0");
  assert.equal(document.WatcherHub.EventHistory.Queue.Events.length, 1000);
});

test("a member enforces the learner limit that a membership change carries, instead of its own --max-learners", () => {
  const learner = (id: bigint): Member => {
    return { id: nodeId(id), name: "", peerUrls: [`http://m${id}:2380`], clientUrls: [], isLearner: true };
  };
  const members = {
    isRemoved: () => false,
    get: () => undefined,
    list: () => [learner(1n)],
  } as unknown as Members;
  const rejectionOf = (proposed: object, own: number) =>
    validateChange(
      members,
      changeOf(confChangeOf({ kind: "add", member: learner(2n), ...proposed }, 1n)),
      own,
    );
  assert.equal(rejectionOf({ learnersMax: 2 }, 1), undefined);
  assert.equal(rejectionOf({ learnersMax: 1 }, 2), "tooManyLearners");
  assert.deepEqual(
    [rejectionOf({}, 1), rejectionOf({}, 2)],
    ["tooManyLearners", undefined],
    "entries of etcd",
  );
});
