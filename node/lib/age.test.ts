import assert from "node:assert/strict";
import { test } from "node:test";
import { generateHybridIdentity, identityToRecipient } from "age-encryption";
import { checkRecipients, decryptedBytes, encrypted, KeyError, newIdentity, parseIdentities } from "./age.ts";

const classic = (await newIdentity()).recipient;
const postQuantum = await identityToRecipient(await generateHybridIdentity());
const hardware = "age1tag1qwtgxfv2hyw68xcwu7neekp7n27p7cdwdrpm0lfpxkd3upsnr6u5gyewpvg";
const plugin = "age1yubikey1qwtgxfv2hyw68xcwu7neekp7n27p7cdwdrpm0lfpxkd3upsnr6u5gwm330m";
/** Well-formed, but not a point on the curve. */
const offCurve = "age1tag1llllllllllllllllllllllllllllllllllllllllllllllllllll79zczy2";

test("accepts native age recipients without a warning unless classic and post-quantum recipients are mixed", async () => {
  for (const recipients of [[], [classic], [postQuantum], [classic, hardware]])
    assert.deepEqual(await checkRecipients(recipients), []);
});

test("warns when only a hardware key could decrypt the files", async () => {
  assert.match((await checkRecipients([hardware])).join(), /etcdlike cannot decrypt/);
});

test("warns about a mix of classic and post-quantum recipients", async () => {
  for (const other of [classic, hardware])
    assert.match((await checkRecipients([postQuantum, other])).join(), /not post-quantum secure/);
});

test("rejects a recipient that it cannot encrypt to, and says why", async () => {
  const { identity } = await newIdentity();
  for (const [recipient, message] of [
    [plugin, /needs the plugin age-plugin-yubikey/],
    [offCurve, /"age1tag1\w+" is damaged or incomplete/],
    [classic.slice(0, -1), /is damaged or incomplete/],
    ["ssh-ed25519 AAAA", /expected a public key that begins with age1/],
    [identity, /got a private key, expected a public key that begins with age1$/],
  ] as const) {
    await assert.rejects(checkRecipients([classic, recipient]), message);
  }
});

test("rejects an identity file with a plugin identity, without printing the identity", () => {
  assert.throws(() => parseIdentities("AGE-PLUGIN-YUBIKEY-1QQQ", "key.txt"), {
    message: "key.txt has the identity of an age plugin, which is not supported: decrypt the file with age",
  });
});

test("a temporary age key is post-quantum when the file's other recipient is post-quantum", async () => {
  const { recipient } = await newIdentity([postQuantum]);
  const { value: header } = await encrypted([], [postQuantum, recipient]).next();
  assert.deepEqual(
    Buffer.from(header)
      .toString("latin1")
      .match(/^-> \S+/gm),
    ["-> mlkem768x25519", "-> mlkem768x25519"],
  );
});

test("decrypts with the key of any recipient, and tells a wrong key from a malformed one and from damage", async () => {
  const [first, second, other] = [await newIdentity(), await newIdentity(), await newIdentity()];
  const plain = Uint8Array.of(1, 2, 3);
  const file = Buffer.concat(await Array.fromAsync(encrypted([plain], [first.recipient, second.recipient])));
  for (const { identity } of [first, second])
    assert.deepEqual(await decryptedBytes(file, [other.identity, identity]), plain);
  await assert.rejects(decryptedBytes(file, [other.identity]), /wrong key/);
  const mistyped = first.identity.replace(/.$/, (last) => (last === "Q" ? "P" : "Q"));
  await assert.rejects(decryptedBytes(file, [mistyped]), /malformed/);
  await assert.rejects(
    decryptedBytes(file.subarray(0, -1), [first.identity]),
    (error) => !(error instanceof KeyError),
  );
});
