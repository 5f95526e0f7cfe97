// Creates certificates with an X.509 library, which is loaded only on first use.

import { webcrypto } from "node:crypto";
import { isIP } from "node:net";

export interface SelfSignedPair {
  readonly certPem: string;
  readonly keyPem: string;
}

/** Creates a key pair as etcd does for `--auto-tls`: a self-signed ECDSA P-521 CA certificate, valid for these hosts. */
export async function createSelfSigned(
  hosts: readonly string[],
  validityYears: number,
): Promise<SelfSignedPair> {
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  const algorithm = { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const notBefore = new Date();
  const notAfter = new Date(notBefore.getTime() + validityYears * 365 * 24 * 3_600_000);
  const { digitalSignature, keyEncipherment, cRLSign, keyCertSign } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: Buffer.from(webcrypto.getRandomValues(new Uint8Array(15))).toString("hex"),
    name: "O=etcd",
    notBefore,
    notAfter,
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(digitalSignature | keyEncipherment | cRLSign | keyCertSign, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension(
        hosts.map((value) => ({ type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const), value })),
      ),
    ],
  });
  const key = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
  const keyBase64 = Buffer.from(key).toString("base64").replace(/.{64}/g, "$&\n");
  return {
    certPem: `${certificate.toString("pem")}\n`,
    keyPem: `-----BEGIN PRIVATE KEY-----\n${keyBase64}\n-----END PRIVATE KEY-----\n`,
  };
}
