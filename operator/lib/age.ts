// Reads age identity files (https://age-encryption.org). The library is loaded on demand.

/** Returns the public keys of the file's private keys; undefined if the file is malformed. */
export async function publicKeysOf(text: string): Promise<readonly string[] | undefined> {
  const { identityToRecipient } = await import("age-encryption");
  const lines = text.split("\n").map((line) => line.trim());
  const identities = lines.filter((line) => line !== "" && !line.startsWith("#"));
  if (identities.length === 0) return undefined;
  // The error is discarded, because its message can contain the private key.
  return Promise.all(identities.map((one) => identityToRecipient(one))).catch(() => undefined);
}
