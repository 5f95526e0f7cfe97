import assert from "node:assert/strict";
import { createHmac, createPrivateKey, generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { FakeCall } from "../../api/testing/member.ts";
import { utf8 } from "../../lib/bytes.ts";
import { silentLogger } from "../../lib/log.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { JwtProvider } from "./jwt-provider.ts";
import { openTokens } from "./open-tokens.ts";
import { BcryptPasswords } from "./passwords.ts";
import { type KeyFiles, openSigning } from "./signing.ts";

const none = Buffer.alloc(0);
const secret: KeyFiles = { publicKey: none, privateKey: Buffer.from("a secret") };

function pairOf(type: "rsa" | "ec" | "ed25519", options: object): KeyFiles {
  const { publicKey, privateKey } = generateKeyPairSync(type as "rsa", options as { modulusLength: number });
  return {
    publicKey: Buffer.from(publicKey.export({ type: "spki", format: "pem" })),
    privateKey: Buffer.from(privateKey.export({ type: "pkcs8", format: "pem" })),
  };
}

const rsa = pairOf("rsa", { modulusLength: 2048 });
const curve = (namedCurve: string): KeyFiles => pairOf("ec", { namedCurve });
const methods: readonly (readonly [string, KeyFiles])[] = [
  ...["HS256", "HS384", "HS512"].map((method) => [method, secret] as const),
  ...["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"].map((method) => [method, rsa] as const),
  ["ES256", curve("P-256")],
  ["ES384", curve("P-384")],
  ["ES512", curve("P-521")],
  ["EdDSA", pairOf("ed25519", {})],
];

const client = new FakeCall();
const login = { username: "ada", authRevision: 7, token: "" };

function jwt(method: string, files: KeyFiles, nowMs = () => 0): JwtProvider {
  return new JwtProvider({ signing: openSigning(method, files), ttlMs: 60_000, nowMs });
}

test("a JWT of every signing method identifies its user, unless it has expired or was modified", () => {
  for (const [method, files] of methods) {
    let now = 0;
    const tokens = jwt(method, files, () => now);
    const token = tokens.issue(login);
    assert.deepEqual(tokens.read(token), { username: "ada", authRevision: 7 }, method);
    const [head, , signature] = token.split(".") as [string, string, string];
    const claims = Buffer.from(`{"exp":60,"revision":7,"username":"root"}`).toString("base64url");
    assert.equal(tokens.read(`${head}.${claims}.${signature}`), undefined, method);
    now = 60_000;
    assert.equal(tokens.read(token), undefined, method);
  }
});

test("a public key alone can verify tokens but not sign them", () => {
  const verifier = jwt("RS256", { ...rsa, privateKey: none });
  assert.deepEqual(verifier.read(jwt("RS256", rsa).issue(login)), { username: "ada", authRevision: 7 });
  assert.throws(() => verifier.issue(login), /token signing attempted with verify-only key/);
});

test("rejects a JWT with another algorithm, invalid claims or a malformed structure", () => {
  const tokens = jwt("RS256", rsa);
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const signed = (alg: string, claims: object): string => {
    const text = `${part({ alg })}.${part(claims)}`;
    return `${text}.${createHmac("sha256", rsa.publicKey).update(text).digest("base64url")}`;
  };
  const claims = { username: "root", revision: 7, exp: 100 };
  assert.equal(tokens.read(signed("HS256", claims)), undefined);
  assert.equal(tokens.read(`${part({ alg: "none" })}.${part(claims)}.`), undefined);
  const shared = jwt("HS256", { publicKey: none, privateKey: rsa.publicKey });
  assert.equal(shared.read(signed("HS256", claims))?.username, "root");
  for (const odd of [
    { username: 1 },
    { username: undefined },
    { revision: "7" },
    { exp: "100" },
    { nbf: 50 },
  ]) {
    assert.equal(shared.read(signed("HS256", { ...claims, ...odd })), undefined, JSON.stringify(odd));
  }
  for (const text of ["", ".", "..", "a.b.c", "a.b", `${"a".repeat(20_000)}.b.c`]) {
    assert.equal(shared.read(text), undefined, text.slice(0, 9));
  }
});

test("parses --auth-token as etcd does", (t) => {
  const dir = scratchDir(t);
  const file = (name: string, bytes: Buffer): string => {
    writeFileSync(join(dir, name), bytes);
    return join(dir, name);
  };
  const [own, other] = [
    file("own", rsa.privateKey),
    file("other", pairOf("rsa", { modulusLength: 2048 }).publicKey),
  ];
  const open = (authToken: string) => openTokens({ authToken, authTokenTtlMs: 0 }, silentLogger);
  const { tokens, simpleTokens } = open(
    `jwt,sign-method=PS256,priv-key=${own},pub-key=${file("pub", rsa.publicKey)},ttl=1h`,
  );
  assert.equal(simpleTokens, undefined);
  assert.equal(tokens.read(tokens.issue(login), 0)?.username, "ada");
  assert.match(open("simple").tokens.newPrefix(), /^[a-zA-Z]{16}$/);
  assert.equal(open("").tokens.read("a.1", 0), undefined);
  const utf16 = file("utf16", Buffer.from(`\ufeff${rsa.privateKey}`, "utf16le"));
  assert.equal(
    open(`jwt,sign-method=PS256,priv-key=${utf16}`).tokens.read(tokens.issue(login), 0)?.username,
    "ada",
  );
  const key = createPrivateKey(rsa.privateKey);
  const encrypted = key.export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "secret" });
  const short = pairOf("rsa", { modulusLength: 1024 });
  for (const [text, reason] of [
    ["other", /invalid auth options/],
    ["jwt,sign-method", /invalid auth options/],
    ["jwt,ttl=1m,ttl=2m", /invalid auth options/],
    ["jwt", /invalid auth signature method/],
    ["jwt,sign-method=none", /invalid auth signature method/],
    ["jwt,sign-method=HS256", /missing key data/],
    [`jwt,sign-method=RS256,priv-key=${own},pub-key=${other}`, /keys don't match/],
    [`jwt,sign-method=ES256,priv-key=${own}`, /ES256 needs a key of the kind/],
    [`jwt,sign-method=RS256,priv-key=${own},ttl=long`, /invalid duration "long"/],
    [
      `jwt,sign-method=RS256,priv-key=${other},pub-key=${own}`,
      /priv-key holds a public key, .* swapped with pub-key/,
    ],
    [`jwt,sign-method=RS256,priv-key=${dir}/none`, /the file of priv-key does not exist$/],
    [
      `jwt,sign-method=RS256,priv-key=${file("der", key.export({ type: "pkcs8", format: "der" }))}`,
      /private key in DER/,
    ],
    [`jwt,sign-method=RS256,priv-key=${file("locked", Buffer.from(encrypted))}`, /priv-key is encrypted/],
    [`jwt,sign-method=RS256,pub-key=${file("ssh", Buffer.from("ssh-rsa AAAAB3Nz a@b"))}`, /OpenSSH format/],
    [
      `jwt,sign-method=PS512,priv-key=${file("short", short.privateKey)}`,
      /cannot sign with a key of 1024 bits/,
    ],
  ] as const) {
    assert.throws(() => open(text), reason, text);
  }
});

test("skips a queued password comparison whose client has cancelled", async () => {
  const passwords = new BcryptPasswords(4, silentLogger);
  const hash = utf8(await passwords.hash("a"));
  const clients = Array.from({ length: 20 }, () => new FakeCall());
  const logins = clients.map((client) => passwords.matches("a", hash, client));
  for (const client of clients.slice(10)) client.cancel();
  const outcomes = await Promise.allSettled(logins);
  assert.deepEqual(
    outcomes.map((one) => (one.status === "fulfilled" ? one.value : one.reason.code)),
    clients.map(({ isCancelled }) => (isCancelled ? "Canceled" : true)),
  );
});

test("a password matches its own hash and a hash created by Go's bcrypt", async () => {
  const passwords = new BcryptPasswords(4, silentLogger);
  const hash = await passwords.hash("a");
  assert.match(hash, /^\$2a\$04\$/);
  const logins = Array.from({ length: 20 }, (_, i) =>
    passwords.matches(i % 2 === 0 ? "a" : "b", utf8(hash), client),
  );
  assert.deepEqual(
    await Promise.all(logins),
    logins.map((_, i) => i % 2 === 0),
  );
  const ofGo = utf8("$2a$04$.jqN1UusmqWyyBSmF5JMYOoaHim1PJQ8mvHpLUoKpW3HR2UNVGVbK");
  assert.equal(await passwords.matches("x".repeat(72), ofGo, client), true);
  assert.equal(await passwords.matches("", new Uint8Array(), client), false);
  assert.equal(await passwords.matches("a", undefined, client), false);
  await assert.rejects(passwords.hash("x".repeat(73)), /password length exceeds 72 bytes/);
});

test("an unknown user can be checked again after a full queue has rejected the first check", async () => {
  const passwords = new BcryptPasswords(4, silentLogger);
  const waiting = new FakeCall();
  const logins = Promise.allSettled(
    Array.from({ length: 1010 }, () => passwords.matches("a", new Uint8Array(), waiting)),
  );
  await assert.rejects(passwords.matches("a", undefined, client), /too many requests/);
  waiting.cancel();
  await logins;
  assert.equal(await passwords.matches("a", undefined, client), false);
});

test("says why a JWT is invalid, for the log", () => {
  let now = 0;
  const tokens = jwt("HS256", secret, () => now);
  const token = tokens.issue(login);
  const ofOtherKey = jwt("HS256", { publicKey: none, privateKey: Buffer.from("other") }).issue(login);
  now = 60_000;
  assert.deepEqual(
    [token, ofOtherKey, jwt("HS512", secret).issue(login), "a.b"].map((one) => tokens.jwtErrorOf(one)),
    [
      "token has invalid claims: token is expired",
      "token signature is invalid",
      "token is unverifiable: invalid signing method",
      "token is malformed: token contains an invalid number of segments",
    ],
  );
});
