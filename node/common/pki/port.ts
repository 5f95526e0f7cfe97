// The interface for issuing certificates. This directory deals with X.509 only, not with clusters. issuer.ts implements
// it for the operator and for local clusters. Tested against Node's TLS, in operator/pki/issuer.test.ts.

/** A certificate and its key in PEM. */
export interface KeyPair {
  readonly certPem: string;
  readonly keyPem: string;
}

export interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export interface CertificateRequest extends Validity {
  /** If it is empty, the certificate has no common name. */
  readonly commonName: string;
  /** The names and addresses of a server. The list is empty for a client that never accepts connections. */
  readonly hosts: readonly string[];
}

export interface Pki {
  /** The key is ECDSA P-256 by default. An RSA key has 3,072 bits. */
  createCa(commonName: string, validity: Validity, keyAlgorithm?: "ECDSA" | "RSA"): Promise<KeyPair>;
  /** Issues a certificate for both server and client use, because a member is both. Rejects if the CA cannot be parsed. */
  issue(ca: KeyPair, request: CertificateRequest): Promise<KeyPair>;
}
