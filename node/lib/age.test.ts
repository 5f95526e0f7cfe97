import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { generateHybridIdentity, identityToRecipient } from "age-encryption";
import { checkRecipients, decrypted, encrypted, KeyError, newIdentity, parseIdentities } from "./age.ts";

const classic = (await newIdentity()).recipient;
const postQuantum = await identityToRecipient(await generateHybridIdentity());
const hardware = "age1tag1qwtgxfv2hyw68xcwu7neekp7n27p7cdwdrpm0lfpxkd3upsnr6u5gyewpvg";
const plugin = "age1yubikey1qwtgxfv2hyw68xcwu7neekp7n27p7cdwdrpm0lfpxkd3upsnr6u5gwm330m";
/** Well-formed, but not a point on the curve. */
const offCurve = "age1tag1llllllllllllllllllllllllllllllllllllllllllllllllllll79zczy2";

const joined = async (chunks: AsyncIterable<Uint8Array>) => Buffer.concat(await Array.fromAsync(chunks));
const decryptedBytes = (file: Uint8Array, identities: readonly string[]) =>
  joined(decrypted([file], identities));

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
  const plain = Buffer.of(1, 2, 3);
  const file = await joined(encrypted([plain], [first.recipient, second.recipient]));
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

const chunkBytes = 64 << 10;

test("decrypts what the library has encrypted, wherever the file and its pieces end", async () => {
  for (const { identity, recipient } of [await newIdentity(), await newIdentity([postQuantum])]) {
    const identities = [identity];
    for (const size of [0, 1, chunkBytes - 1, chunkBytes, chunkBytes + 1, 2 * chunkBytes]) {
      const plain = randomBytes(size);
      const file = await joined(encrypted([plain], [recipient]));
      const step = size < 2 ? 1 : 5_000;
      const pieces = Array.from({ length: file.length / step + 1 }, (_, i) =>
        file.subarray(i * step, (i + 1) * step),
      );
      assert.deepEqual(await joined(decrypted(pieces, identities)), plain);
      assert.deepEqual(await decryptedBytes(file, identities), plain);
    }
  }
});

test("rejects a file that is cut off, extended, changed or reordered", async () => {
  const { identity, recipient } = await newIdentity();
  const identities = [identity];
  const file = await joined(encrypted([randomBytes(3 * chunkBytes)], [recipient]));
  const at = (chunk: number) => file.length - (3 - chunk) * (chunkBytes + 16);
  const ends = [
    0,
    30,
    at(0) - 17,
    at(0) - 1,
    at(0),
    at(0) + 15,
    at(0) + 16,
    at(1),
    at(1) + 16,
    at(2),
    at(3) - 1,
  ];
  const changed = [at(0) - 30, at(0) - 1, at(0), at(2) - 1, at(3) - 1];
  for (const damaged of [
    ...ends.map((end) => file.subarray(0, end)),
    ...changed.map((i) => file.with(i, file.readUInt8(i) ^ 1)),
    Buffer.concat([file, Buffer.of(0)]),
    Buffer.concat([0, 2, 1, 3].map((i) => file.subarray(i && at(i - 1), at(i)))),
    Buffer.alloc(3 << 20),
  ])
    await assert.rejects(decryptedBytes(damaged, identities), (error) => !(error instanceof KeyError));
});
