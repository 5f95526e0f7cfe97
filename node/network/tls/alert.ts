// Sends an alert to a rejected peer, as Go does, and reports received alerts with Go's error texts. Node cannot send an
// arbitrary alert, so the record is built here from the traffic secret, which OpenSSL exposes for key logs (RFC 8446,
// sections 5.2, 6 and 7.3). Before TLS 1.3, connections are closed without an alert.

import { type CipherGCMTypes, createCipheriv, createHmac } from "node:crypto";
import type { TLSSocket } from "node:tls";

/** Go's alert texts, by alert number. */
const alerts = {
  40: "handshake failure",
  42: "bad certificate",
  43: "unsupported certificate",
  44: "revoked certificate",
  45: "expired certificate",
  46: "unknown certificate",
  48: "unknown certificate authority",
  50: "error decoding message",
  51: "error decrypting message",
  70: "protocol version not supported",
  116: "certificate required",
  120: "no application protocol",
} as const;

export type Alert = keyof typeof alerts;

const fatalLevel = 2;
const alertRecordType = 21;
const dataRecordType = 23;
const tagBytes = 16;
const ivBytes = 12;

interface Suite {
  /** The cipher's name. ChaCha20 is cast to this type, because Node has no common type for all AEAD ciphers. */
  readonly cipher: CipherGCMTypes;
  readonly keyBytes: number;
  readonly hash: "sha256" | "sha384";
}

const suites: Readonly<Record<string, Suite>> = {
  TLS_AES_128_GCM_SHA256: { cipher: "aes-128-gcm", keyBytes: 16, hash: "sha256" },
  TLS_AES_256_GCM_SHA384: { cipher: "aes-256-gcm", keyBytes: 32, hash: "sha384" },
  TLS_CHACHA20_POLY1305_SHA256: {
    cipher: "chacha20-poly1305" as CipherGCMTypes,
    keyBytes: 32,
    hash: "sha256",
  },
};

export class AlertRecords {
  readonly #socket: TLSSocket;
  #secret: Buffer | undefined;

  /** `side` is this process's side of the connection. The object must be created before the handshake. */
  constructor(socket: TLSSocket, side: "CLIENT" | "SERVER") {
    this.#socket = socket;
    const label = `${side}_TRAFFIC_SECRET_0 `;
    socket.on("keylog", (line) => {
      const [secret] = String(line).startsWith(label) ? String(line).trim().split(" ").slice(2) : [];
      if (secret !== undefined) this.#secret = Buffer.from(secret, "hex");
    });
  }

  /**
   * Returns an encrypted alert record to write to the underlying socket. It is only valid as the very first record
   * after the handshake, before any session ticket, because the record sequence number is an input to the encryption.
   * Returns undefined before TLS 1.3.
   */
  first(alert: Alert): Buffer | undefined {
    const suite = suites[this.#socket.getCipher().standardName];
    if (this.#secret === undefined || suite === undefined) return undefined;
    const { cipher: name, keyBytes, hash } = suite;
    const key = hkdfExpandLabel(this.#secret, "key", keyBytes, hash);
    const iv = hkdfExpandLabel(this.#secret, "iv", ivBytes, hash);
    const content = Buffer.from([fatalLevel, alert, alertRecordType]);
    const header = Buffer.from([dataRecordType, 3, 3, 0, content.length + tagBytes]);
    const cipher = createCipheriv(name, key, iv, { authTagLength: tagBytes }).setAAD(header);
    return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
  }
}

/** Computes HKDF-Expand-Label without a context, for lengths up to that of the hash. */
function hkdfExpandLabel(secret: Buffer, purpose: string, length: number, hash: Suite["hash"]): Buffer {
  const label = Buffer.from(`tls13 ${purpose}`);
  const info = Buffer.concat([Buffer.from([0, length, label.length]), label, Buffer.from([0, 1])]);
  return createHmac(hash, secret).update(info).digest().subarray(0, length);
}

/**
 * Replaces an error's message with Go's when the other side sent an alert or does not use TLS. Other errors are left
 * unchanged.
 */
export function explainTlsError(error: Error): void {
  if (/SSL routines:tls_validate_record_header|SSL routines:[^:]*:wrong version number/.test(error.message)) {
    error.message = "tls: first record does not look like a TLS handshake";
    return;
  }
  const number = Number(/SSL alert number (\d+)/.exec(error.message)?.[1]);
  if (number in alerts) error.message = `remote error: tls: ${alerts[number as Alert]}`;
}
