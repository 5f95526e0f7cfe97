// The port for making certificates. This folder knows X.509, and nothing of clusters. The adapter is issuer.ts, and
// read.ts reads certificates. Tested against Node's TLS (issuer.test.ts).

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
  readonly commonName: string;
  /** The names and addresses of a server. The list is empty for a client that never accepts connections. */
  readonly hosts: readonly string[];
}

export interface Pki {
  createCa(commonName: string, validity: Validity): Promise<KeyPair>;
  /**
   * Issues a certificate that is valid for both servers and clients, because a member is both. Rejects when the
   * authority cannot be read.
   */
  issue(ca: KeyPair, request: CertificateRequest): Promise<KeyPair>;
}
