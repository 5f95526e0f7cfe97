// Encrypts and decrypts streams in the format of age (https://age-encryption.org). The library is loaded on demand.

import { Readable } from "node:stream";

type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

const identityPrefix = "AGE-SECRET-KEY-";

/** The private key is missing, malformed or not the right one. The data may be intact. */
export class KeyError extends Error {}

/** Rejects with an Error that names the first value that is not a public key. */
export async function checkRecipients(recipients: readonly string[]): Promise<void> {
  if (recipients.length > 0) await encrypterFor(recipients);
}

/** Returns the private keys in the text of an identity file, as `age-keygen` writes it. Errors never show a key. */
export function parseIdentities(text: string, source: string): readonly string[] {
  const lines = text.split("\n").map((line) => line.trim());
  const identities = lines.filter((line) => line !== "" && !line.startsWith("#"));
  if (identities.length > 0 && identities.every((line) => line.startsWith(identityPrefix))) return identities;
  throw new Error(`${source} is not an age identity file: expected lines that begin with ${identityPrefix}`);
}

export async function newIdentity(): Promise<{ readonly identity: string; readonly recipient: string }> {
  const { generateX25519Identity, identityToRecipient } = await import("age-encryption");
  const identity = await generateX25519Identity();
  return { identity, recipient: await identityToRecipient(identity) };
}

export async function* encrypted(pieces: Pieces, recipients: readonly string[]): AsyncGenerator<Uint8Array> {
  const encrypter = await encrypterFor(recipients);
  yield* await encrypter.encrypt(webStreamOf(pieces));
}

/** Rejects with a KeyError if no identity fits, and with an Error if the data are damaged or truncated. */
export async function* decrypted(pieces: Pieces, identities: readonly string[]): AsyncGenerator<Uint8Array> {
  const { Decrypter } = await import("age-encryption");
  const decrypter = new Decrypter();
  try {
    for (const identity of identities) decrypter.addIdentity(identity);
  } catch {
    // The library's message contains the key.
    throw new KeyError("the age identity is malformed");
  }
  yield* await decrypter.decrypt(webStreamOf(pieces)).catch((error: Error) => {
    const isWrongKey = error.message.startsWith("no identity matched");
    throw isWrongKey ? new KeyError("wrong key: it is not encrypted to the given age identity") : error;
  });
}

async function encrypterFor(recipients: readonly string[]) {
  const { Encrypter } = await import("age-encryption");
  const encrypter = new Encrypter();
  for (const recipient of recipients) {
    try {
      encrypter.addRecipient(recipient);
    } catch {
      const shown = recipient.toUpperCase().includes(identityPrefix) ? "a private key" : `"${recipient}"`;
      throw new Error(`invalid age recipient: got ${shown}, expected a public key that begins with age1`);
    }
  }
  return encrypter;
}

function webStreamOf(pieces: Pieces): ReadableStream<Uint8Array> {
  return ReadableStream.from(Readable.from(pieces, { highWaterMark: 1 }));
}
