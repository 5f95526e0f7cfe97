// Generates certificates for a few subjects that sign each other, validly and invalidly, with random extensions.
import "reflect-metadata";
import { webcrypto } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import type { SeededRandom } from "../../../node/lib/random.ts";
import { type Certificate, readCertificate } from "../../../node/network/tls/go/certificate.ts";

const subjectCount = 6;
const dayMs = 24 * 3_600_000;
const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const usages = {
  server: "1.3.6.1.5.5.7.3.1",
  client: "1.3.6.1.5.5.7.3.2",
  mail: "1.3.6.1.5.5.7.3.4",
  any: "2.5.29.37.0",
} as const;
const { keyCertSign, digitalSignature } = x509.KeyUsageFlags;

export const hostNames = [
  ...["a.example", "b.a.example", "*.example", "*.a.example", "A.example", "localhost", "x"],
  ...["10.0.0.1", "10.9.0.1", "::1"],
] as const;

export async function randomCertificates(
  random: SeededRandom,
  count: number,
): Promise<readonly Certificate[]> {
  const keys = await Promise.all(
    Array.from({ length: subjectCount }, () =>
      webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]),
    ),
  );
  const made: Certificate[] = [];
  for (let i = 0; i < count; i++) {
    const subject = random.below(subjectCount);
    const issuer = random.below(subjectCount);
    // Occasionally sign with a key that does not belong to the named issuer.
    const signer = oneIn(random, 20) ? random.below(subjectCount) : issuer;
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: (i + 1).toString(16).padStart(4, "0"),
      subject: `CN=${subject}`,
      issuer: `CN=${issuer}`,
      notBefore: new Date(Date.now() - pick(random, [1, 10, 10]) * dayMs),
      notAfter: new Date(Date.now() + pick(random, [1, 10, 10]) * dayMs),
      signingAlgorithm: { ...algorithm, hash: oneIn(random, 30) ? "SHA-1" : "SHA-256" },
      publicKey: (keys[subject] as webcrypto.CryptoKeyPair).publicKey,
      signingKey: (keys[signer] as webcrypto.CryptoKeyPair).privateKey,
      extensions: extensions(random),
    });
    made.push(readCertificate(certificate.toString("pem")));
  }
  return made;
}

function extensions(random: SeededRandom): x509.Extension[] {
  const found: x509.Extension[] = [];
  if (!oneIn(random, 10)) {
    const isCa = !oneIn(random, 4);
    const length = isCa ? pick(random, [undefined, undefined, undefined, 0, 1]) : undefined;
    found.push(new x509.BasicConstraintsExtension(isCa, length, true));
  }
  if (oneIn(random, 3)) {
    const flags = pick(random, [digitalSignature, keyCertSign, keyCertSign | digitalSignature]);
    found.push(new x509.KeyUsagesExtension(flags, true));
  }
  if (oneIn(random, 3)) {
    const { server, client, mail, any } = usages;
    const named = pick(random, [[server], [client], [mail], [any], [server, client], [mail, any]]);
    found.push(new x509.ExtendedKeyUsageExtension(named));
  }
  const names = [...new Set(Array.from({ length: random.below(3) }, () => pick(random, hostNames)))];
  if (names.length > 0) {
    const typed = names.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const);
    found.push(new x509.SubjectAlternativeNameExtension(typed));
  }
  if (oneIn(random, 6)) {
    const value = nameConstraints(pick(random, [permitted, excluded]), pick(random, subtrees));
    found.push(new x509.Extension("2.5.29.30", true, value));
  }
  if (oneIn(random, 40)) found.push(new x509.Extension("1.2.3.4", oneIn(random, 2), Uint8Array.of(5, 0)));
  return found;
}

const permitted = 0xa0;
const excluded = 0xa1;
const hostTag = 0x82;
const subtrees = [
  ...["example", ".example", "a.example", "EXAMPLE", "localhost", ""].map((name) =>
    der(hostTag, Buffer.from(name)),
  ),
  der(0x87, Buffer.from([10, 0, 0, 0, 255, 255, 0, 0])),
  der(0x87, Buffer.concat([Buffer.alloc(32)])),
];

function nameConstraints(list: number, subtree: Buffer): Buffer {
  return der(0x30, der(list, der(0x30, subtree)));
}

function der(tag: number, content: Uint8Array): Buffer {
  return Buffer.concat([Uint8Array.of(tag, content.length), content]);
}

export function pick<T>(random: SeededRandom, values: readonly T[]): T {
  return values[random.below(values.length)] as T;
}

export function oneIn(random: SeededRandom, count: number): boolean {
  return random.below(count) === 0;
}
