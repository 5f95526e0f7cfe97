// Loads the TLS certificate, key, CA and CRL files, and reloads them when they change. Open connections are not
// affected. If a new key pair cannot be used, the previous one stays in use and a warning is logged.

import { constants } from "node:crypto";
import { statSync } from "node:fs";
import { getCACertificates, type SecureContext } from "node:tls";
import type { Logger } from "../../lib/log.ts";
import {
  type FlagFile,
  type KeyPairFiles,
  readCertificates,
  readPemFile,
  revocationListOf,
  secureContextOf,
} from "../../lib/pem-files.ts";
import { readRevoked } from "./certificates.ts";
import { type Certificate, readCertificate } from "./go/certificate.ts";
import { signatureAlgorithms } from "./go-names.ts";
import type { TlsSettings } from "./settings.ts";

export type Side = "server" | "client";

/**
 * The revoked serial numbers. As in etcd, an unreadable CRL counts as revoking every certificate, because its contents
 * are unknown.
 */
export type RevokedSerials =
  { readonly ok: true; readonly serials: ReadonlySet<string> } | { readonly ok: false };

export interface LoadedCredentials {
  readonly context: SecureContext;
  /** The trust anchors. The remote certificate must be one of them, or chain to one of them. */
  readonly trusted: readonly Certificate[];
}

/**
 * The session ID context, which OpenSSL requires for session resumption. Clients that present a certificate cannot
 * resume; see `noTickets`.
 */
const sessionIdContext = "etcdlike";

export class Credentials {
  readonly settings: TlsSettings;
  readonly #side: Side;
  readonly #log: Logger;
  #fingerprint = "";
  #loaded: LoadedCredentials | undefined;
  #crlFingerprint = "";
  #revoked: RevokedSerials = { ok: true, serials: new Set() };

  private constructor(settings: TlsSettings, side: Side, log: Logger) {
    this.settings = settings;
    this.#side = side;
    this.#log = log;
  }

  /** Rejects when a file is missing or invalid, because a member must not start with an unusable key pair. */
  static async open(settings: TlsSettings, side: Side, log: Logger): Promise<Credentials> {
    const credentials = new Credentials(settings, side, log);
    credentials.#load();
    // An unreadable CRL rejects every client, so load it now to log the problem before the first connection.
    await credentials.revoked();
    return credentials;
  }

  /** True when clients must present a certificate. As in etcd, configuring a trusted CA file is enough to require one. */
  get needsClientCert(): boolean {
    return this.settings.requiresClientCert || this.settings.trustedCaFile !== "";
  }

  /** Returns the key pair and CAs from the current files. While the files are invalid, returns the last valid ones. */
  current(): LoadedCredentials {
    try {
      this.#load();
    } catch (error) {
      this.#log.warn("cannot load TLS files; going on with the ones before", {
        "cert-file": this.settings.certFile,
        "key-file": this.settings.keyFile,
        error,
      });
    }
    return this.#loaded as LoadedCredentials;
  }

  /** Returns the revoked serial numbers from the current CRL file. */
  async revoked(): Promise<RevokedSerials> {
    try {
      await this.#loadRevoked();
    } catch (error) {
      this.#log.warn(
        "cannot load the list of revoked certificates; rejecting every certificate until it is valid",
        {
          "crl-file": this.settings.crlFile,
          error,
        },
      );
      this.#revoked = { ok: false };
    }
    return this.#revoked;
  }

  #load(): void {
    const { minVersion, maxVersion, ciphers, trustedCaFile } = this.settings;
    const pair = this.#keyPairFiles();
    const fingerprint = [pair.certificate.path, pair.key.path, trustedCaFile].map(fingerprintOf).join();
    if (fingerprint === this.#fingerprint) return;
    // The fingerprint is stored before loading, so that an invalid file is logged only once until it changes again.
    this.#fingerprint = fingerprint;
    const trusted = this.#loadTrustedCas();
    // Session tickets are disabled with client certificates, because resumption would skip the chain verification.
    // Renegotiation is disabled too, because it could present another certificate.
    const noTickets = this.#side === "server" && this.needsClientCert ? constants.SSL_OP_NO_TICKET : 0;
    const context = secureContextOf(pair, {
      minVersion,
      ...(maxVersion === undefined ? {} : { maxVersion }),
      ciphers,
      sigalgs: signatureAlgorithms,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION | noTickets,
      sessionIdContext,
      honorCipherOrder: true,
      // Servers advertise these CAs to clients, which may use them to choose a certificate.
      ...(trustedCaFile === "" ? {} : { ca: trusted.map(({ x509 }) => x509.toString()) }),
    });
    this.#loaded = { context, trusted };
  }

  /**
   * Returns the CAs in the file, or the system's CAs when no file is configured. Returns none when no certificates are
   * verified.
   */
  #loadTrustedCas(): readonly Certificate[] {
    const { trustedCaFile, isSelfSigned, flagPrefix } = this.settings;
    if (trustedCaFile !== "") {
      return readCaFile({ flag: `${flagPrefix}trusted-ca-file`, path: trustedCaFile });
    }
    if (isSelfSigned || (this.#side === "server" && !this.needsClientCert)) return [];
    const known = getCACertificates("system");
    return [...new Set(known.length > 0 ? known : getCACertificates("bundled"))].flatMap((text) => {
      try {
        return [readCertificate(text)];
      } catch (error) {
        // Go also skips such certificates. For example, some systems still have a root with a negative serial number.
        this.#log.debug("skipping a system CA certificate that cannot be parsed", { error });
        return [];
      }
    });
  }

  #keyPairFiles(): KeyPairFiles {
    const { certFile, keyFile, clientCertFile, clientKeyFile, flagPrefix } = this.settings;
    const isMainPair = this.#side === "server" || clientCertFile === "";
    const prefix = isMainPair ? flagPrefix : `${flagPrefix}client-`;
    return {
      certificate: { flag: `${prefix}cert-file`, path: isMainPair ? certFile : clientCertFile },
      key: { flag: `${prefix}key-file`, path: isMainPair ? keyFile : clientKeyFile },
    };
  }

  async #loadRevoked(): Promise<void> {
    const { crlFile } = this.settings;
    if (crlFile === "") return;
    const fingerprint = fingerprintOf(crlFile);
    if (fingerprint === this.#crlFingerprint) return;
    this.#crlFingerprint = fingerprint;
    const source = readPemFile({ flag: `${this.settings.flagPrefix || "client-"}crl-file`, path: crlFile });
    const serials = await readRevoked(revocationListOf(source)).catch((cause: unknown) => {
      throw new Error(`${source.name} holds no certificate revocation list that can be read`, { cause });
    });
    this.#revoked = { ok: true, serials };
  }
}

function readCaFile(file: FlagFile): readonly Certificate[] {
  const place = `--${file.flag}: ${file.path}`;
  const certificates = readCertificates(file)
    .toString("latin1")
    .split(/(?=-----BEGIN )/);
  return certificates.map((text) => {
    try {
      return readCertificate(text);
    } catch (error) {
      throw new Error(`${place} holds a certificate that cannot be read: ${String(error)}`, { cause: error });
    }
  });
}

/** Returns a string that changes whenever the file is written or replaced. */
function fingerprintOf(path: string): string {
  if (path === "") return "";
  const stat = statSync(path, { throwIfNoEntry: false, bigint: true });
  return stat === undefined ? "missing" : `${stat.ino} ${stat.size} ${stat.mtimeNs}`;
}
