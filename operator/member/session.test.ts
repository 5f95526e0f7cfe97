import assert from "node:assert/strict";
import { test } from "node:test";
import type { Metadata } from "@grpc/grpc-js";
import { MemberError } from "./port.ts";
import { firstAccepted, Session } from "./session.ts";

const refusal = (text: string) => new MemberError(3, `etcdserver: ${text}`, "x");
const tokenOf = (metadata: Metadata) => metadata.get("token").map(String).join();

/** A member that accepts one token, or everybody while there is none. `anonymousText` is its error without a token. */
function memberOf(token: string | undefined, anonymousText = "user name is empty") {
  const member = { token, logins: 0, isWithoutQuorum: false };
  const session = new Session();
  const authenticate = async () => {
    member.logins++;
    if (member.isWithoutQuorum) throw refusal("request timed out");
    if (member.token === undefined) throw refusal("authentication is not enabled");
    return { user: "root", token: member.token };
  };
  const ask = (): Promise<string> =>
    session.call(async (metadata) => {
      const shown = tokenOf(metadata);
      if (member.token === undefined || shown === member.token) return shown;
      throw refusal(shown === "" ? anonymousText : "invalid auth token");
    }, authenticate);
  return { member, ask };
}

test("a token is kept until the member does not accept it any more", async () => {
  const { member, ask } = memberOf("one");
  assert.deepEqual([await ask(), await ask(), member.logins], ["one", "one", 1]);
  member.token = "two";
  assert.deepEqual([await ask(), await ask(), member.logins], ["two", "two", 2]);
});

test("authentication may be enabled and disabled meanwhile", async () => {
  const { member, ask } = memberOf(undefined);
  assert.deepEqual([await ask(), await ask(), member.logins], ["", "", 1]);
  member.token = "one";
  assert.equal(await ask(), "one");
  member.token = undefined;
  await ask();
  assert.equal(member.logins, 2);
});

for (const text of ["user name not found", "permission denied"]) {
  test(`a client certificate that stands in for the token and gets "${text}" leads to a login`, async () => {
    const { member, ask } = memberOf(undefined, text);
    await ask();
    Object.assign(member, { token: "one", isWithoutQuorum: true });
    await assert.rejects(ask(), /request timed out/);
    member.isWithoutQuorum = false;
    assert.equal(await ask(), "one");
  });

  test(`"${text}" with a token is the response itself`, async () => {
    const session = new Session();
    let calls = 0;
    const ask = async () => {
      calls++;
      throw refusal(text);
    };
    for (const expected of [1, 2]) {
      await assert.rejects(
        session.call(ask, async () => ({ user: "root", token: "one" })),
        new RegExp(text),
      );
      assert.equal(calls, expected);
    }
  });
}

test("who cannot sign in asks without a token, and hears why the login failed", async () => {
  const { member, ask } = memberOf("one");
  member.isWithoutQuorum = true;
  await assert.rejects(ask(), /request timed out/);
  member.token = undefined;
  assert.equal(await ask(), "");
});

test("the first login that a member accepts counts, and other errors end the search", async () => {
  const logins = ["a", "b", "c"].map((name) => ({ name, password: name }));
  const tried: string[] = [];
  const accept = (error: MemberError) =>
    firstAccepted(logins, async ({ name }) => {
      tried.push(name);
      if (name === "a") throw error;
      return `token of ${name}`;
    });
  const wrong = refusal("authentication failed, invalid user ID or password");
  assert.deepEqual(await accept(wrong), { user: "b", token: "token of b" });
  await assert.rejects(accept(refusal("request timed out")), /request timed out/);
  assert.deepEqual(tried, ["a", "b", "a"]);
});
