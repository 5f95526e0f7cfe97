// A CA for tests. It writes key pairs and revocation lists into a directory.

import "reflect-metadata";
import { KeyObject, sign, webcrypto } from "node:crypto";
import { writeFileSync } from "node:fs";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { der, objectId, sequence, text } from "./drafts.ts";

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const anyUsage = "2.5.29.37.0";
const dayMs = 24 * 3_600_000;

export interface IssuedPair {
  readonly certFile: string;
  readonly keyFile: string;
  /** The serial number in hex. */
  readonly serial: string;
}

export interface IssueOptions {
  readonly name: string;
  readonly commonName?: string;
  /** The whole distinguished name, for tests that need more than a common name. */
  readonly subject?: string;
  readonly hosts?: readonly string[];
  readonly isExpired?: boolean;
  /** True for a certificate that becomes valid tomorrow. */
  readonly isEarly?: boolean;
  /** The size of an RSA key. Without it the key is on the curve P-256. */
  readonly rsaBits?: number;
  /** The hash of the signature on the certificate. */
  readonly hash?: "SHA-256" | "SHA-1";
  /**
   * The extended key usages by their names in RFC 5280. Without them any use is allowed, which "any" states explicitly.
   */
  readonly usages?: readonly (keyof typeof x509.ExtendedKeyUsage | "any")[];
}

type Keys = Parameters<typeof x509.X509CertificateGenerator.createSelfSigned>[0]["keys"];

interface CaParts {
  readonly dir: string;
  readonly name: string;
  readonly keys: Keys;
  readonly certificate: x509.X509Certificate;
  readonly isRoot: boolean;
}

export class TestCa {
  readonly caFile: string;
  readonly #dir: string;
  readonly #keys: Keys;
  readonly #certificate: x509.X509Certificate;
  /** The PEM that is appended to the certificates that this CA issues. It is empty for a root CA. */
  readonly #chainPem: string;
  #issued: number;

  private constructor({ dir, name, keys, certificate, isRoot }: CaParts) {
    this.#dir = dir;
    this.caFile = `${dir}/${name}.crt`;
    this.#keys = keys;
    this.#certificate = certificate;
    this.#chainPem = isRoot ? "" : `\n${certificate.toString("pem")}`;
    // Root and intermediate CAs use different serial numbers, because revocation checks compare only serial numbers.
    this.#issued = isRoot ? 0x10 : 0x1000;
    writeFileSync(this.caFile, certificate.toString("pem"));
  }

  static async create(dir: string, name = "ca"): Promise<TestCa> {
    const keys = await newKeys();
    const certificate = await x509.X509CertificateGenerator.createSelfSigned({
      serialNumber: "01",
      name: `CN=${name}`,
      notBefore: new Date(Date.now() - dayMs),
      notAfter: new Date(Date.now() + 30 * dayMs),
      signingAlgorithm: algorithm,
      keys,
      extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
    });
    return new TestCa({ dir, name, keys, certificate, isRoot: true });
  }

  /** Creates an intermediate CA. The certificate files that it issues also contain its own certificate. */
  async intermediate(name: string): Promise<{ readonly issuer: TestCa; readonly serial: string }> {
    const keys = await newKeys();
    const serial = (this.#issued++).toString(16);
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: serial,
      subject: `CN=${name}`,
      issuer: this.#certificate.subject,
      notBefore: new Date(Date.now() - dayMs),
      notAfter: new Date(Date.now() + 30 * dayMs),
      signingAlgorithm: algorithm,
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
    });
    const issuer = new TestCa({ dir: this.#dir, name, keys, certificate, isRoot: false });
    return { issuer, serial };
  }

  /** Returns two certificates in PEM: this CA's, signed by the other, and the other's, signed by this one. */
  crossSign(other: TestCa): Promise<string[]> {
    const signed = async (subject: TestCa, issuer: TestCa) => {
      const certificate = await x509.X509CertificateGenerator.create({
        subject: subject.#certificate.subject,
        issuer: issuer.#certificate.subject,
        notBefore: subject.#certificate.notBefore,
        notAfter: subject.#certificate.notAfter,
        signingAlgorithm: algorithm,
        publicKey: subject.#keys.publicKey,
        signingKey: issuer.#keys.privateKey,
        extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
      });
      return certificate.toString("pem");
    };
    return Promise.all([signed(this, other), signed(other, this)]);
  }

  /** Writes NAME.crt and NAME.key, and overwrites existing files. */
  async issue(options: IssueOptions): Promise<IssuedPair> {
    const { name, commonName = name, subject = `CN=${commonName}`, hosts = [], usages = [] } = options;
    const { isExpired = false, isEarly = false, rsaBits, hash = "SHA-256" } = options;
    const keys = await newKeys(rsaBits);
    const serial = (this.#issued++).toString(16);
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: serial,
      subject,
      issuer: this.#certificate.subject,
      notBefore: new Date(Date.now() + (isEarly ? dayMs : -2 * dayMs)),
      notAfter: new Date(Date.now() + (isExpired ? -dayMs : 30 * dayMs)),
      signingAlgorithm: { ...algorithm, hash },
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      extensions: [
        ...(hosts.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(hosts.map(nameOf))]),
        ...(usages.length === 0
          ? []
          : [
              new x509.ExtendedKeyUsageExtension(
                usages.map((usage) => (usage === "any" ? anyUsage : x509.ExtendedKeyUsage[usage])),
              ),
            ]),
      ],
    });
    const key = Buffer.from(await webcrypto.subtle.exportKey("pkcs8", keys.privateKey)).toString("base64");
    const certFile = `${this.#dir}/${name}.crt`;
    const keyFile = `${this.#dir}/${name}.key`;
    writeFileSync(certFile, `${certificate.toString("pem")}${this.#chainPem}`);
    writeFileSync(keyFile, `-----BEGIN PRIVATE KEY-----\n${key}\n-----END PRIVATE KEY-----\n`);
    return { certFile, keyFile, serial };
  }

  /** Writes a CRL with these serial numbers. The default is PEM; real etcd members need DER. */
  async revoke(file: string, serials: readonly string[], form: "pem" | "der" = "pem"): Promise<void> {
    const crl = this.crl(serials);
    writeFileSync(file, form === "pem" ? pemOf("X509 CRL", crl) : crl);
  }

  /** Returns a CRL in DER. Each serial number is the content of an INTEGER in hex, so "80" is negative. */
  crl(serials: readonly string[]): Buffer {
    const ecdsaWithSha256 = sequence(objectId("2a8648ce3d040302"));
    const time = text(0x17, "260101000000Z");
    const superseded = sequence(sequence(objectId("551d15"), der(0x04, "0a0104")));
    const entries = serials.map((serial) => sequence(der(0x02, serial), time, superseded));
    const issuer = Buffer.from(this.#certificate.subjectName.toArrayBuffer());
    const list = entries.length === 0 ? "" : sequence(Buffer.concat(entries));
    const body = sequence("020101", ecdsaWithSha256, issuer, time, text(0x17, "491231000000Z"), list);
    const signature = sign("sha256", body, KeyObject.from(this.#keys.privateKey));
    return sequence(body, ecdsaWithSha256, der(0x03, "00", signature));
  }
}

/** Returns serial numbers of 20 bytes that no test CA issues, to fill a long CRL. */
export function unusedSerials(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `7f${i.toString(16).padStart(38, "0")}`);
}

export function pemOf(label: string, bytes: Buffer): string {
  const lines = bytes.toString("base64").replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}

function nameOf(value: string): { type: "dns" | "ip"; value: string } {
  return { type: isIP(value) === 0 ? "dns" : "ip", value };
}

function newKeys(rsaBits?: number): Promise<Keys> {
  const rsa = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256", publicExponent: Uint8Array.of(1, 0, 1) };
  const wanted = rsaBits === undefined ? algorithm : { ...rsa, modulusLength: rsaBits };
  return webcrypto.subtle.generateKey(wanted, true, ["sign", "verify"]) as Promise<Keys>;
}
