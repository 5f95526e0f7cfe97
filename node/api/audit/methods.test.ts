import assert from "node:assert/strict";
import { test } from "node:test";
import { type DescField, type DescMessage, ScalarType, toBinary } from "@bufbuild/protobuf";
import { type ReflectList, type ReflectMessage, reflect } from "@bufbuild/protobuf/reflect";
import { must } from "../../lib/assert.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { methods, services } from "../../wire/services.ts";
import { auditedMethods } from "./methods.ts";

const secretFields = ["value", "password", "hashedPassword", "token", "blob", "entries"];

/** Returns a message whose texts are "SECRET" or "public". `choice` selects the case of each oneof. */
function filled(type: DescMessage, choice: number, depth = 0): ReflectMessage {
  const message = reflect(type);
  for (const field of type.fields) {
    const isChosen =
      field.oneof === undefined || field.oneof.fields[choice % field.oneof.fields.length] === field;
    const value = isChosen ? sampleOf(field, choice, depth) : undefined;
    if (value === undefined) continue;
    if (field.fieldKind === "list") (message.get(field) as ReflectList).add(value);
    else message.set(field, value);
  }
  return message;
}

function sampleOf(field: DescField, choice: number, depth: number): unknown {
  // A nested transaction takes the next case, so that it has other operations than further transactions.
  if (field.message !== undefined) {
    const next = field.message.name === "TxnRequest" ? choice + 2 : choice;
    return depth < 5 ? filled(field.message, next, depth + 1) : undefined;
  }
  const text = secretFields.includes(field.name) ? "SECRET" : "public";
  return field.scalar === ScalarType.STRING
    ? text
    : field.scalar === ScalarType.BYTES
      ? utf8(text)
      : undefined;
}

/** Returns all texts and bytes of a subject, at any depth. */
function textOfSubject(value: unknown): string {
  if (value instanceof Uint8Array) return textOf(value);
  return typeof value === "object" && value !== null
    ? Object.values(value).map(textOfSubject).join()
    : String(value);
}

test("every method has a row with a name of its own", () => {
  assert.deepEqual([...auditedMethods.keys()].sort(), methods.map(({ path }) => path).sort());
  assert.equal(new Set([...auditedMethods.values()].map(({ name }) => name)).size, methods.length);
});

test("no method records a value, password or token of its request or response", () => {
  let publicCount = 0;
  for (const method of methods) {
    const { subjectOf } = must(auditedMethods.get(method.path), "the method has a row");
    for (let choice = 0; choice < 5; choice++) {
      const request = method.request.decode(
        toBinary(method.requestType, filled(method.requestType, choice).message),
      );
      const response = method.response.decode(
        toBinary(method.responseType, filled(method.responseType, choice).message),
      );
      for (const subject of [subjectOf(request, response, {}), subjectOf(request, undefined, {})]) {
        const text = textOfSubject(subject);
        assert.doesNotMatch(text, /SECRET/, method.path);
        if (text.includes("public")) publicCount++;
      }
    }
  }
  assert.ok(publicCount > 200, `only ${publicCount} subjects name a key, user or role`);
});

test("a peer URL is recorded without its user and password", () => {
  const { subjectOf } = must(auditedMethods.get(services.cluster.memberAdd.path), "the method has a row");
  const peerURLs = ["https://user:pass@word@a:2380", "user:password@b:2380", "http://c:2380"];
  const { details } = subjectOf({ peerURLs, isLearner: true }, undefined, {});
  assert.equal(details?.["peerUrls"], "https://a:2380,b:2380,http://c:2380");
});

test("a lease ID has 16 hexadecimal digits, as etcdctl prints it", () => {
  const { leaseGrant, leaseRevoke, leaseTimeToLive } = services.lease;
  for (const { path } of [leaseGrant, leaseRevoke, leaseTimeToLive]) {
    const { subjectOf } = must(auditedMethods.get(path), "the method has a row");
    assert.equal(subjectOf({ ID: 255n }, undefined, {}).details?.["lease"], "00000000000000ff", path);
  }
});
