// The TLS settings derived from the flags. They hold file paths and not file contents, because the files may change
// while the member runs.

import type { SecureVersion } from "node:tls";
import type { TlsConfig } from "../../config/tls-config.ts";

/** The flags after translation to OpenSSL's names, with a configured or generated key pair. */
export interface TlsSettings
  extends Omit<TlsConfig, "minVersion" | "maxVersion" | "cipherSuites" | "isAuto" | "validityYears"> {
  readonly minVersion: SecureVersion;
  readonly maxVersion: SecureVersion | undefined;
  /** The cipher suites as an OpenSSL cipher list. */
  readonly ciphers: string;
  /** True when this member generated its key pair. The other side of a connection is not verified then. */
  readonly isSelfSigned: boolean;
}
