import assert from "node:assert/strict";
import { test } from "node:test";
import { concatBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { nodeId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import type { InternalRaftRequest, Request } from "../../wire/rpc.ts";
import { type DecodedEntry, readEntry } from "./entry.ts";

const header = { ID: 7n, username: "", authRevision: 0 };
const encode = (fields: Partial<InternalRaftRequest>): Uint8Array =>
  codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ header, ...fields }));
const read = (data: Uint8Array): DecodedEntry => readEntry({ index: 12, data });

/** Returns the message of the FatalError that decoding throws, after checking its reason and index. */
function fatalMessageOf(data: Uint8Array): string {
  try {
    read(data);
  } catch (error) {
    assert.ok(error instanceof FatalError, String(error));
    assert.equal(error.reason, "UNKNOWN_ENTRY");
    assert.equal(error.details.index, 12);
    return error.message;
  }
  return "read";
}

const v2 = (fields: Partial<Request>): Request => codecs.Request.create({ ID: 9n, Method: "PUT", ...fields });
const attributes = v2({
  Path: "/0/members/8e9e05c52164694d/attributes",
  Val: '{"name":"a","clientURLs":["http://127.0.0.1:2379"]}',
});

test("decodes a put with its request ID", () => {
  const put = codecs.PutRequest.create({ key: utf8("k"), value: utf8("v") });
  const request = read(encode({ put }));
  assert.deepEqual([request.idLow, request.idHigh], [7, 0]);
  assert.equal(textOf(request.put?.key ?? utf8("")), "k");
});

test("decodes the v2 requests that etcd 3.5 uses for member attributes and the cluster version, with or without an InternalRaftRequest wrapper", () => {
  for (const data of [codecs.Request.encode(attributes), encode({ v2: attributes })]) {
    const request = read(data);
    assert.deepEqual([request.idLow, request.idHigh], [9, 0]);
    assert.equal(request.clusterMemberAttrSet?.memberID, nodeId(0x8e9e05c52164694dn));
    assert.deepEqual(request.clusterMemberAttrSet?.memberAttributes, {
      name: "a",
      clientUrls: ["http://127.0.0.1:2379"],
    });
  }
  const version = v2({ Path: "/0/version", Val: "3.5.0" });
  for (const data of [codecs.Request.encode(version), encode({ v2: version })]) {
    assert.equal(read(data).clusterVersionSet?.ver, "3.5.0");
  }
});

test("decodes v2 requests for ordinary keys, since any client of an etcd 3.5 member can send them", () => {
  for (const Method of ["PUT", "POST", "DELETE", "QGET", "SYNC"]) {
    const request = v2({ Method, Path: Method === "SYNC" ? "" : "/1/a" });
    for (const data of [codecs.Request.encode(request), encode({ v2: request })]) {
      assert.deepEqual(read(data).v2, request);
    }
  }
});

test("an unknown field at any position is a fatal error that names the field number", () => {
  // Field 1400, a varint.
  const unknown = Uint8Array.of(0xc0, 0x57, 1);
  const known = encode({ compaction: { revision: 3, physical: false } });
  for (const data of [concatBytes([unknown, known]), concatBytes([known, unknown]), unknown]) {
    assert.match(fatalMessageOf(data), /entry 12 has field 1400/);
  }
});

test("ignores an unknown field inside the client request that an entry contains, as etcd does", () => {
  // Field 200 of a put, a varint.
  const put = concatBytes([
    codecs.PutRequest.encode(codecs.PutRequest.create({ key: utf8("k") })),
    Uint8Array.of(0xc0, 0x0c, 1),
  ]);
  const data = concatBytes([Uint8Array.of(34, put.length), put]);
  assert.equal(textOf(read(data).put?.key ?? utf8("")), "k");
});

test("undecodable bytes and an entry without an operation are fatal errors", () => {
  assert.match(fatalMessageOf(Uint8Array.of(0xff, 0xff)), /entry 12 is neither/);
  assert.match(fatalMessageOf(encode({})), /entry 12 holds no operation/);
});

test("decodes the username and auth revision from the request header", () => {
  const by = { ...header, username: "ada", authRevision: 9 };
  const put = codecs.PutRequest.create({ key: utf8("k") });
  for (const fields of [{ put }, { authStatus: {} }, { compaction: { revision: 3, physical: false } }]) {
    const { username, authRevision } = read(encode({ ...fields, header: by }));
    assert.deepEqual([username, authRevision], ["ada", 9]);
  }
});

test("a clear-text password is a fatal error, because each member would hash it differently", () => {
  const authUserAdd = codecs.AuthUserAddRequest.create({ name: "u", password: "a" });
  assert.match(fatalMessageOf(encode({ authUserAdd })), /a password in clear text/);
  assert.equal(
    fatalMessageOf(encode({ authUserAdd: { ...authUserAdd, hashedPassword: "aGFzaA==" } })),
    "read",
  );
});

test("ignores the password of a noPassword user, since etcd proposes it as the client sent it", () => {
  const authUserAdd = { name: "u", password: "a", hashedPassword: "", options: { noPassword: true } };
  assert.equal(read(encode({ authUserAdd })).authUserAdd?.name, "u");
});

test("only a cluster version above the highest supported one is a fatal error", () => {
  assert.match(fatalMessageOf(encode({ clusterVersionSet: { ver: "3.8.0" } })), /to 3\.8\.0, above 3\.7\.0/);
  assert.match(fatalMessageOf(encode({ clusterVersionSet: { ver: "4.0.0" } })), /to 4\.0\.0/);
  assert.match(fatalMessageOf(encode({ clusterVersionSet: { ver: "x" } })), /to "x", expected/);
  for (const ver of ["3.0.0", "3.5.0", "3.6.0"]) {
    assert.equal(read(encode({ clusterVersionSet: { ver } })).clusterVersionSet?.ver, ver);
  }
});

test("an enabled downgrade must have a valid target version", () => {
  assert.match(
    fatalMessageOf(encode({ downgradeInfoSet: { enabled: true, ver: "low" } })),
    /downgrade to "low"/,
  );
  assert.equal(fatalMessageOf(encode({ downgradeInfoSet: { enabled: false, ver: "" } })), "read");
  assert.equal(fatalMessageOf(encode({ downgradeInfoSet: { enabled: true, ver: "3.5.0" } })), "read");
});

test("decodes the DowngradeVersionTest entry that etcd's tests inject", () => {
  assert.equal(
    fatalMessageOf(encode({ downgradeVersionTest: codecs.DowngradeVersionTestRequest.create() })),
    "read",
  );
});
