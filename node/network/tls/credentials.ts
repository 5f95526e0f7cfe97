// Loads the TLS certificate, key, CA and CRL files, and reloads them when they change. Open connections are not
// affected. If a new key pair or CA file cannot be used, the previous one stays in use and a warning is logged.

import { constants } from "node:crypto";
import { getCACertificates, type SecureContext } from "node:tls";
import type { Logger } from "../../lib/log.ts";
import {
  type FlagFile,
  type KeyPair,
  type KeyPairFiles,
  readCaFile,
  readKeyPair,
  secureContextOf,
} from "../../lib/pem-files.ts";
import { type Certificate, readCertificate } from "./go/certificate.ts";
import { signatureAlgorithms } from "./go-names.ts";
import { Reloader } from "./reloader.ts";
import { readRevoked } from "./revocation-list.ts";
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

type Loaded = LoadedCredentials & { readonly pair: KeyPair };

/**
 * The session ID context, which OpenSSL requires for session resumption. Clients that present a certificate cannot
 * resume; see `noTickets`.
 */
const sessionIdContext = "etcdlike";
/** A handshake message has 64 KiB for the names of the CAs, and Go's clients accept no more for the whole message. */
const caNamesBytesMax = 65_000;
const crlWarning =
  "cannot load the list of revoked certificates; rejecting every certificate until it is valid";

export class Credentials {
  readonly settings: TlsSettings;
  readonly #side: Side;
  readonly #log: Logger;
  readonly #reloaders: Readonly<Record<"pair" | "ca" | "crl", Reloader>>;
  #loaded: Loaded;
  /** The result of the last load, which may still be running. It never rejects. */
  #revoked: Promise<RevokedSerials> = Promise.resolve({ ok: true, serials: new Set() });

  private constructor(settings: TlsSettings, side: Side, log: Logger) {
    this.settings = settings;
    this.#side = side;
    this.#log = log;
    const { certificate, key } = this.#keyPairFiles();
    const warn = (error: unknown): void =>
      log.warn("cannot load TLS files; going on with the ones before", {
        "cert-file": certificate.path,
        "key-file": key.path,
        error,
      });
    this.#reloaders = {
      pair: new Reloader([certificate.path, key.path], warn),
      ca: new Reloader([settings.trustedCaFile], warn),
      crl: new Reloader([settings.crlFile], (error) =>
        log.warn(crlWarning, { "crl-file": settings.crlFile, error }),
      ),
    };
    this.#reloaders.pair.startsLoad();
    this.#reloaders.ca.startsLoad();
    this.#loaded = this.#combine(this.#readTrustedCas(), readKeyPair({ certificate, key }));
  }

  /** Rejects when a file is missing or invalid, because a member must not start with an unusable key pair. */
  static async open(settings: TlsSettings, side: Side, log: Logger): Promise<Credentials> {
    const credentials = new Credentials(settings, side, log);
    // An unreadable CRL rejects every client, so load it now to log the problem before the first connection. As in
    // etcd, only listeners use it.
    if (side === "server") await credentials.revoked();
    return credentials;
  }

  /** True when clients must present a certificate. As in etcd, configuring a trusted CA file is enough to require one. */
  get needsClientCert(): boolean {
    return this.settings.requiresClientCert || this.settings.trustedCaFile !== "";
  }

  /** Returns the key pair and CAs from the current files. While the files are invalid, returns the last valid ones. */
  current(): LoadedCredentials {
    this.#reload("pair", () => this.#combine(this.#loaded.trusted, readKeyPair(this.#keyPairFiles())));
    this.#reload("ca", () => this.#combine(this.#readTrustedCas(), this.#loaded.pair));
    return this.#loaded;
  }

  /** Returns the revoked serial numbers from the current CRL file. Callers wait for a running load, and share the next. */
  async revoked(): Promise<RevokedSerials> {
    const { crlFile, flagPrefix } = this.settings;
    const running = this.#revoked;
    await running;
    if (crlFile !== "" && this.#revoked === running && this.#reloaders.crl.startsLoad()) {
      this.#revoked = readRevoked({ flag: `${flagPrefix || "client-"}crl-file`, path: crlFile }).then(
        (serials) => ({ ok: true, serials }),
        (error: unknown) => {
          this.#reloaders.crl.failed(error);
          return { ok: false };
        },
      );
    }
    return this.#revoked;
  }

  #reload(files: "pair" | "ca", load: () => Loaded): void {
    try {
      if (this.#reloaders[files].startsLoad()) this.#loaded = load();
    } catch (error) {
      this.#reloaders[files].failed(error);
    }
  }

  #combine(trusted: readonly Certificate[], pair: KeyPair): Loaded {
    const { minVersion, maxVersion, ciphers, trustedCaFile } = this.settings;
    const namesBytes = trusted.reduce((sum, { subject }) => sum + 2 + subject.length / 2, 0);
    const advertised = namesBytes > caNamesBytesMax ? [] : trusted;
    // Session tickets are disabled with client certificates, because resumption would skip the chain verification.
    // Renegotiation is disabled too, because it could present another certificate.
    const noTickets = this.#side === "server" && this.needsClientCert ? constants.SSL_OP_NO_TICKET : 0;
    const options = {
      minVersion,
      ...(maxVersion === undefined ? {} : { maxVersion }),
      ciphers,
      sigalgs: signatureAlgorithms,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION | noTickets,
      sessionIdContext,
      honorCipherOrder: true,
      // Servers advertise these CAs to clients, which may use them to choose a certificate.
      ...(trustedCaFile === "" ? {} : { ca: advertised.map(({ x509 }) => x509.toString()) }),
    };
    return { context: secureContextOf(this.#keyPairFiles(), options, pair), trusted, pair };
  }

  /**
   * Returns the CAs in the file, or the system's CAs when no file is configured. Returns none when no certificates are
   * verified.
   */
  #readTrustedCas(): readonly Certificate[] {
    const { trustedCaFile, isSelfSigned, flagPrefix } = this.settings;
    if (trustedCaFile !== "") {
      return readTrusted({ flag: `${flagPrefix}trusted-ca-file`, path: trustedCaFile });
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
}

function readTrusted(file: FlagFile): readonly Certificate[] {
  return readCaFile(file).map((x509, at) => {
    try {
      return readCertificate(x509);
    } catch (cause) {
      const what = `a certificate in position ${at + 1} that cannot be read`;
      throw new Error(`--${file.flag}: ${file.path} holds ${what}: ${String(cause)}`, { cause });
    }
  });
}
