// Issues certificates with WebCrypto and an X.509 library that is loaded on demand.
import { createPrivateKey, KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import type { CertificateRequest, KeyPair, Pki, Validity } from "./port.ts";
import { keyTypeOf, signingAlgorithms, signingProblemOf } from "./signing-algorithms.ts";

const ecdsa = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const rsa = {
  name: "RSASSA-PKCS1-v1_5",
  modulusLength: 3_072,
  publicExponent: Uint8Array.of(1, 0, 1),
  hash: "SHA-256",
};
/** The length of a serial number; RFC 5280 allows up to 20 bytes. The top bit is cleared to keep it positive. */
const serialBytes = 16;

type Keys = Awaited<ReturnType<typeof newKeys>>;

export function createPki(): Pki {
  return {
    async createCa(commonName, validity, keyAlgorithm): Promise<KeyPair> {
      const x509 = await loadX509();
      const algorithm = keyAlgorithm === "RSA" ? rsa : ecdsa;
      const keys = await newKeys(algorithm);
      const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
      const certificate = await x509.X509CertificateGenerator.createSelfSigned({
        serialNumber: newSerial(),
        name: `CN=${commonName}`,
        ...datesOf(validity),
        signingAlgorithm: algorithm,
        keys,
        extensions: [
          // This CA may not sign intermediate CAs.
          new x509.BasicConstraintsExtension(true, 0, true),
          new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
          await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
        ],
      });
      return pairOf(certificate.toString("pem"), keys);
    },

    async issue(ca: KeyPair, { commonName, hosts, ...validity }: CertificateRequest): Promise<KeyPair> {
      const x509 = await loadX509();
      const issuer = new x509.X509Certificate(ca.certPem);
      const keys = await newKeys(ecdsa);
      const names = namesOf(hosts);
      const caKeyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
      const certificate = await x509.X509CertificateGenerator.create({
        serialNumber: newSerial(),
        // A user name may contain characters that have a meaning in the text form of a name, such as a comma.
        subject: commonName === "" ? "O=etcdlike" : new x509.Name([{ CN: [{ utf8String: commonName }] }]),
        // Members and Go compare the encoded names, so the string types of the CA's subject must be kept.
        issuer: issuer.subjectName,
        ...datesOf(validity),
        publicKey: keys.publicKey,
        ...(await signerOf(ca.keyPem)),
        extensions: [
          new x509.BasicConstraintsExtension(false, undefined, true),
          new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
          new x509.ExtendedKeyUsageExtension([
            x509.ExtendedKeyUsage.serverAuth,
            x509.ExtendedKeyUsage.clientAuth,
          ]),
          await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
          // A CA may derive its key identifier in any way, and OpenSSL rejects a certificate that names another.
          ...(caKeyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(caKeyId)]),
          ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
        ],
      });
      return pairOf(certificate.toString("pem"), keys);
    },
  };
}

/** Creates a key pair as etcd does for `--auto-tls`: a self-signed ECDSA P-521 CA certificate, valid for these hosts. */
export async function createSelfSigned(hosts: readonly string[], validityYears: number): Promise<KeyPair> {
  const x509 = await loadX509();
  const algorithm = { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" };
  const [keys, nowMs] = [await newKeys(algorithm), Date.now()];
  const { digitalSignature, keyEncipherment, cRLSign, keyCertSign } = x509.KeyUsageFlags;
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: newSerial(),
    name: "O=etcd",
    ...datesOf({ notBeforeMs: nowMs, notAfterMs: nowMs + validityYears * 365 * 86_400_000 }),
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(digitalSignature | keyEncipherment | cRLSign | keyCertSign, true),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      new x509.SubjectAlternativeNameExtension(namesOf(hosts)),
    ],
  });
  return pairOf(certificate.toString("pem"), keys);
}

function namesOf(hosts: readonly string[]) {
  return hosts.map((value) => ({ type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const), value }));
}

async function loadX509() {
  await import("reflect-metadata");
  return import("@peculiar/x509");
}

function newKeys(algorithm: typeof ecdsa | typeof rsa) {
  return webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
}

async function signerOf(keyPem: string) {
  const key = createPrivateKey(keyPem);
  const signingAlgorithm = signingAlgorithms.get(keyTypeOf(key));
  if (signingAlgorithm === undefined) throw new Error(`the CA's key ${signingProblemOf(key)}`);
  const der = new Uint8Array(key.export({ format: "der", type: "pkcs8" }));
  const signingKey = await webcrypto.subtle.importKey("pkcs8", der, signingAlgorithm, false, ["sign"]);
  return { signingAlgorithm, signingKey };
}

function pairOf(certPem: string, { privateKey }: Keys): KeyPair {
  // Programs that accept only an RSA key, such as Kamaji 1.0, also accept only PKCS #1.
  const type = privateKey.algorithm.name === rsa.name ? "pkcs1" : "pkcs8";
  const keyPem = KeyObject.from(privateKey).export({ format: "pem", type }).toString();
  return { certPem: `${certPem.trimEnd()}\n`, keyPem };
}

function newSerial(): string {
  const bytes = webcrypto.getRandomValues(new Uint8Array(serialBytes));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x01;
  return Buffer.from(bytes).toString("hex");
}

function datesOf({ notBeforeMs, notAfterMs }: Validity) {
  return { notBefore: new Date(notBeforeMs), notAfter: new Date(notAfterMs) };
}
