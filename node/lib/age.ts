// Encrypts and decrypts streams in the format of age (https://age-encryption.org). The library is loaded on demand.

import { Readable } from "node:stream";
import type { Decrypter } from "age-encryption";
import { type Chunks, payloadOf } from "./age-payload.ts";
import { x25519IdentityOf, x25519Prefix } from "./age-x25519.ts";

const identityPrefix = "AGE-SECRET-KEY-";
/** Preparing the keys costs more than decrypting a small file. */
const decrypters = new WeakMap<readonly string[], Promise<Decrypter>>();

/** The private key is missing, malformed or wrong. The encrypted data may be intact. */
export class KeyError extends Error {}

const isPostQuantum = (recipient: string) => /^age1(tag)?pq1/.test(recipient);
/** True if the recipient's private key is in a device such as a YubiKey or a TPM, which only an age plugin can use. */
const isHardwareKey = (recipient: string) => /^age1tag(pq)?1/.test(recipient);

/** Rejects with an Error that names the first unusable recipient. If all are usable, returns any warnings. */
export async function checkRecipients(recipients: readonly string[]): Promise<readonly string[]> {
  // A trial encryption is the only way to check that a well-formed public key is a valid point on its curve.
  for (const recipient of recipients) {
    await encrypted([], [recipient])
      .next()
      .catch(() => {
        throw new Error(`invalid age recipient: ${recipientProblem(recipient)}`);
      });
  }
  if (recipients.length > 0 && recipients.every(isHardwareKey))
    return [
      "etcdlike cannot decrypt these files, because all age recipients are hardware keys: add a key from age-keygen",
    ];
  if (recipients.some(isPostQuantum) && !recipients.every(isPostQuantum))
    return [
      "the files are not post-quantum secure, because classic and post-quantum age recipients are mixed",
    ];
  return [];
}

function recipientProblem(recipient: string): string {
  const isPrivate = /AGE-(SECRET-KEY|PLUGIN)-/i.test(recipient);
  if (isPrivate || !recipient.startsWith("age1"))
    return `got ${isPrivate ? "a private key" : `"${recipient}"`}, expected a public key that begins with age1`;
  // The last "1" ends the prefix, because the Bech32 alphabet does not contain "1".
  const plugin = /^age1(?!(?:pq|tag|tagpq)1)(.+)1[^1]+$/.exec(recipient)?.[1];
  if (plugin === undefined) return `"${recipient}" is damaged or incomplete`;
  return `"${recipient}" needs the plugin age-plugin-${plugin}, and plugins are not supported: use a key from age-keygen`;
}

/** Returns the private keys in the text of an identity file, as `age-keygen` writes it. Errors never show a key. */
export function parseIdentities(text: string, source: string): readonly string[] {
  const lines = text.split("\n").map((line) => line.trim());
  const identities = lines.filter((line) => line !== "" && !line.startsWith("#"));
  if (identities.length > 0 && identities.every((line) => line.startsWith(identityPrefix))) return identities;
  if (identities.some((line) => line.startsWith("AGE-PLUGIN-")))
    throw new Error(
      `${source} has the identity of an age plugin, which is not supported: decrypt the file with age`,
    );
  throw new Error(`${source} is not an age identity file: expected lines that begin with ${identityPrefix}`);
}

/** Generates an age key pair. It is post-quantum if any of `others` is, because a classic key would weaken the file. */
export async function newIdentity(others: readonly string[] = []) {
  const { generateHybridIdentity, generateX25519Identity, identityToRecipient } = await import(
    "age-encryption"
  );
  const identity = await (others.some(isPostQuantum) ? generateHybridIdentity() : generateX25519Identity());
  return { identity, recipient: await identityToRecipient(identity) };
}

/** Encrypts a stream to the recipients, which must have passed `checkRecipients`. */
export async function* encrypted(chunks: Chunks, recipients: readonly string[]): AsyncGenerator<Uint8Array> {
  const { Encrypter } = await import("age-encryption");
  const encrypter = new Encrypter();
  for (const recipient of recipients) encrypter.addRecipient(recipient);
  yield* await encrypter.encrypt(ReadableStream.from(Readable.from(chunks, { highWaterMark: 1 })));
}

/** Rejects with a KeyError if no identity matches, and with an Error if the data is corrupt or truncated. */
export async function* decrypted(chunks: Chunks, identities: readonly string[]): AsyncGenerator<Uint8Array> {
  const decrypter = await decrypterFor(identities);
  yield* payloadOf(chunks, (head) => decrypter.decryptHeader(head).catch(explainWrongKey));
}

function decrypterFor(identities: readonly string[]): Promise<Decrypter> {
  return decrypters.getOrInsertComputed(identities, async () => {
    const { Decrypter } = await import("age-encryption");
    const decrypter = new Decrypter();
    try {
      for (const identity of identities) {
        new Decrypter().addIdentity(identity);
        decrypter.addIdentity(identity.startsWith(x25519Prefix) ? x25519IdentityOf(identity) : identity);
      }
    } catch {
      // The library's error message is not passed on, because it contains the private key.
      throw new KeyError("the age identity is malformed");
    }
    return decrypter;
  });
}

function explainWrongKey(error: Error): never {
  const isWrongKey = error.message.startsWith("no identity matched");
  throw isWrongKey ? new KeyError("wrong key: it is not encrypted to the given age identity") : error;
}
