// Sets every field of every unary request to the extreme values of its type. Whatever it responds, the member must stay
// up, and must restart on the resulting log entries.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { methods } from "../conformance/client.ts";
import { enums, type Field, fieldsOf, type Input, type InputMessage } from "../conformance/messages.ts";
import { startMember } from "../tools/member.ts";
import { clientOf, succeed } from "./support/kv.ts";

/** Just above the maximum key sizes of LMDB and bbolt, and above the range of a 16-bit length. */
const longTexts = [4_027, 32_769, 70_000].flatMap((bytes) => ["n".repeat(bytes), "\0".repeat(bytes)]);
const numbers = [-1n, 2n ** 32n, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)];
const nestingMax = 2;
/** A held lock is never released here, so a second Lock request ends only at this deadline. */
const callTimeoutMs = 1_000;

function isText({ type }: Field): boolean {
  return type === "bytes" || type === "string";
}

function extremesOf(field: Field, depth: number): readonly Input[] {
  if (isText(field)) return longTexts;
  if (field.type === "bool") return [true];
  if (field.type.includes("int")) return numbers;
  const names = enums[field.type];
  if (names !== undefined) return [...names, 99];
  return depth < nestingMax ? requestsOf(field.type, depth + 1) : [];
}

/** Each request has one extreme field, and a short value in every other string or bytes field. */
function requestsOf(type: string, depth = 0): readonly InputMessage[] {
  const fields = fieldsOf(type);
  const entryOf = (field: Field, value: Input) => [field.name, field.repeated ? [value] : value] as const;
  const plain = fields.filter(isText).map((field) => entryOf(field, field.name === "range_end" ? "z" : "k"));
  return fields.flatMap((field) =>
    extremesOf(field, depth).map((value) => Object.fromEntries([...plain, entryOf(field, value)])),
  );
}

test("no extreme field value crashes a member or prevents its restart", async (t) => {
  const options = {
    kind: "etcdlike",
    dataDir: join(scratchDir(t), "data"),
    flags: ["--bcrypt-cost", "4"],
  } as const;
  const member = await startMember(t, options);
  const client = clientOf(t, member, callTimeoutMs);
  let calls = 0;
  for (const [method, { request: type }] of Object.entries(methods))
    for (const request of requestsOf(type)) {
      const outcome = await client.call(method, request);
      assert.doesNotMatch(outcome.ok ? "" : outcome.text, /connection/i, `${method}, call ${calls}`);
      calls++;
    }
  assert.ok(calls > 500, `${calls} calls`);
  await member.kill();
  const again = await startMember(t, { ...options, ports: member.ports });
  const later = clientOf(t, again);
  await succeed(later, "Put", { key: "k" });
  await succeed(later, "Defragment", {});
  await again.stop();
  assert.equal(await again.exited, 0);
});
