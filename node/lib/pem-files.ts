// Reads certificates and keys from files, for TLS and for JWTs. PEM is accepted however an editor, a shell or a
// template has encoded it. For any other format, the error names the format and the command that converts it. OpenSSL's
// own errors are never passed on: they name neither the file nor the problem.

import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { fileKindOf, wrongFormatText } from "./file-kind.ts";
import { describeSystemError } from "./text/system-errors.ts";
import { decodeLossyText } from "./text/text-file.ts";

export interface FlagFile {
  /** The name of the flag without dashes. */
  readonly flag: string;
  readonly path: string;
}

export interface KeyPairFiles {
  readonly certificate: FlagFile;
  readonly key: FlagFile;
}

/** The content of a file, and its name in error messages. */
export interface PemSource {
  readonly name: string;
  readonly bytes: Uint8Array;
  /** The flag of the matching key or certificate file. Errors mention it if the two files seem to be swapped. */
  readonly other?: string;
}

export interface KeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** Returns the chain and its key in plain PEM. Throws an Error that names the flag, the file and what is wrong with it. */
export function readKeyPair({ certificate, key }: KeyPairFiles): KeyPair {
  const [certSource, keySource] = [readPemFile(certificate), readPemFile(key)];
  const chain = chainOf({ ...certSource, other: `--${key.flag}` });
  const privateKey = privateKeyOf({ ...keySource, other: `--${certificate.flag}` });
  const position = chain.findIndex((one) => one.checkPrivateKey(privateKey));
  if (position < 0)
    throw new Error(`${keySource.name} is not the key of the certificate in ${certSource.name}`);
  if (position > 0) {
    throw new Error(
      `${certSource.name} has the certificate of the key in position ${position + 1}: it must come first, before its CAs`,
    );
  }
  const type = privateKey.asymmetricKeyDetails?.namedCurve ?? privateKey.asymmetricKeyType ?? "unknown";
  if (!/^(rsa|rsa-pss|ed25519|prime256v1|secp384r1|secp521r1)$/.test(type)) {
    throw new Error(
      `${keySource.name} holds a key of type ${type}; use RSA, Ed25519, or ECDSA with P-256, P-384 or P-521`,
    );
  }
  return { cert: pemOf(chain), key: Buffer.from(privateKey.export({ type: "pkcs8", format: "pem" })) };
}

/** Returns the certificates of a certificate file, its own first. */
export function chainOf(source: PemSource): readonly X509Certificate[] {
  return certificatesOf(source, pemBlocks(source, "certificate", /^(TRUSTED |X509 )?CERTIFICATE$/));
}

/** Creates a TLS context that presents the pair, if there is one. Reads its files unless it gets their `content`. */
export function secureContextOf(
  pair: KeyPairFiles | undefined,
  options: SecureContextOptions,
  content?: KeyPair,
): SecureContext {
  if (pair === undefined) return createSecureContext(options);
  const files = content ?? readKeyPair(pair);
  try {
    return createSecureContext({ ...options, ...files });
  } catch (cause) {
    const { reason = "the TLS library rejects it" } = cause as { readonly reason?: string };
    const why = /too (small|weak)/.test(reason)
      ? "a key in it is too short, or a signature too weak"
      : reason;
    const { flag, path } = pair.certificate;
    throw new Error(`--${flag}: ${path} cannot be used for TLS: ${why}`, { cause });
  }
}

/** Returns the certificates of a CA file in plain PEM. Throws as `readKeyPair` does. */
export function readCertificates(file: FlagFile): Buffer {
  return pemOf(readCaFile(file));
}

export function readCaFile(file: FlagFile): readonly X509Certificate[] {
  const source = readPemFile(file);
  // A TRUSTED CERTIFICATE block may mark its certificate as distrusted, so such blocks are not accepted here.
  return certificatesOf(source, pemBlocks(source, "certificate", /^(X509 )?CERTIFICATE$/));
}

export function readPemFile({ flag, path }: FlagFile): PemSource {
  const name = `--${flag}: ${path}`;
  return { name, bytes: readBytes(path, name) };
}

/** Reads a whole file. If that fails, the error message begins with `name`. */
export function readBytes(path: string, name: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const reason = readErrorTexts.get((error as NodeJS.ErrnoException).code ?? "");
    throw new Error(`${name} ${reason ?? `cannot be read: ${describeSystemError(error)}`}`, { cause: error });
  }
}

const readErrorTexts = new Map([
  ["ENOENT", "does not exist"],
  ["EISDIR", "is a directory"],
  ["EACCES", "may not be read by this user"],
]);

function certificatesOf(source: PemSource, blocks: readonly PemBlock[]): readonly X509Certificate[] {
  return blocks.map((block, at) => {
    const certificate = orUndefined(() => new X509Certificate(block.pem()));
    // OpenSSL ignores the bytes after a certificate, which could be another one.
    const isWhole = block.label.startsWith("TRUSTED") || certificate?.raw.length === block.der.length;
    if (certificate !== undefined && isWhole) return certificate;
    throw blockError(source, block, `a certificate${at === 0 ? "" : ` in position ${at + 1}`}`);
  });
}

const privateKeyLabel = /^((RSA|EC|DSA|ED25519|ENCRYPTED) )?PRIVATE KEY$/;

export function privateKeyOf(source: PemSource): KeyObject {
  const [block] = pemBlocks(source, "private key", privateKeyLabel);
  return keyOf(source, block, createPrivateKey);
}

/** Reads a public key from PEM. It can also extract the public key from a certificate or a private key. */
export function publicKeyOf(source: PemSource): KeyObject {
  const [block] = pemBlocks(
    source,
    "public key",
    new RegExp(`^((RSA |EC )?PUBLIC KEY|CERTIFICATE)$|${privateKeyLabel.source}`),
  );
  return keyOf(source, block, createPublicKey);
}

/** Returns the blocks of a CRL file. A file in DER is one block, which may have several lists. */
export function revocationListsOf(source: PemSource): readonly EncodedBlock[] {
  const { bytes } = source;
  // The tag of a SEQUENCE is also the digit 0, with which a text may start.
  const isDer = bytes[0] === 0x30 && bytes.subarray(0, 32).includes(0x06);
  return isDer ? [{ label: "", der: bytes, isTruncated: false }] : pemBlocks(source, "CRL", /^(X509 )?CRL$/);
}

interface EncodedBlock {
  readonly label: string;
  readonly der: Uint8Array;
  readonly isTruncated: boolean;
}

interface PemBlock extends EncodedBlock {
  /** Returns the block in canonical PEM, as OpenSSL would write it, optionally with another label. */
  pem(label?: string): string;
  readonly isEncrypted: boolean;
}

function keyOf(source: PemSource, block: PemBlock, create: (pem: string) => KeyObject): KeyObject {
  if (block.isEncrypted) {
    throw new Error(
      `${source.name} is encrypted; only a key without a password can be used (openssl pkey -in FILE -out key.pem)`,
    );
  }
  // Some tools label PKCS #8 as PKCS #1, or the reverse. Go ignores the label and parses the content.
  const kind = /(PRIVATE|PUBLIC) KEY$/.exec(block.label)?.[0];
  const labels = kind === undefined ? [block.label] : [block.label, kind, `RSA ${kind}`, `EC ${kind}`];
  for (const label of labels) {
    const key = orUndefined(() => create(block.pem(label)));
    if (key !== undefined) return key;
  }
  throw blockError(source, block, `a ${kind?.toLowerCase() ?? "certificate"}`);
}

export function blockError({ name }: PemSource, { label, isTruncated }: EncodedBlock, what: string): Error {
  if (isTruncated)
    return new Error(`${name} holds ${what} that is truncated: the line "-----END ${label}-----" is missing`);
  return new Error(`${name} holds ${what} that cannot be read`);
}

const blockPattern = /-----BEGIN ([A-Z0-9 #]+)-----([^-]*(?:-(?!----)[^-]*)*)(-----END \1-----)?/g;

/** Returns the blocks with a wanted label. Throws an Error that says what the file holds when there is none. */
function pemBlocks(source: PemSource, kind: string, wanted: RegExp): readonly [PemBlock, ...PemBlock[]] {
  // PEM is ASCII, and OpenSSL and Go skip the bytes around its blocks, such as the NUL that ends a C string.
  const text = decodeLossyText(source.bytes).replace(/[\0\ufeff\ufffd]/g, "");
  // The dashes of a BEGIN line become these characters if they are decoded as UTF-16 but are not.
  if (/[\u2d00\u2d2d]{2}/.test(text))
    throw new Error(
      `${source.name} begins in UTF-16 and continues in another encoding: save all of it as UTF-8`,
    );
  // Line breaks may be LF, CRLF, spaces (after `echo $KEY`), or escaped as in JSON. Lines may be indented.
  const plain = text.replace(/^[ \t]*#.*/gm, "").replace(/\\[rn]/g, "\n");
  const all = [...plain.matchAll(blockPattern)].map(([, label = "", body = "", end]): PemBlock => {
    const base64 = body.includes(":") ? body.replace(/^\s*[\w-]+:.*$/gm, "") : body;
    // The decoder would ignore everything after the padding.
    const der = Buffer.from(/=\s*\w/.test(base64) ? "" : base64, "base64");
    const lines = (): string => der.toString("base64").replace(/.{1,64}/g, "$&\n");
    return {
      label,
      der,
      pem: (as = label) =>
        end === undefined ? "" : `-----BEGIN ${as}-----\n${lines()}-----END ${as}-----\n`,
      isEncrypted: label.startsWith("ENCRYPTED") || /Proc-Type: *4,ENCRYPTED/.test(body),
      isTruncated: end === undefined,
    };
  });
  const [first, ...more] = all.filter(({ label }) => wanted.test(label));
  if (first === undefined) {
    const label = (all.find((block) => !block.label.endsWith("PARAMETERS")) ?? all[0])?.label;
    throw new Error(
      `${source.name} ${label === undefined ? notPemText(source, text, kind) : wrongBlockText(source, label, kind)}`,
    );
  }
  // Only one key is used, but no certificate or CRL may be skipped.
  if (!kind.endsWith("key")) {
    const related = new RegExp(`^(PKCS ?#?7|CMS)|${kind}$`, "i");
    const skipped = all.find(({ label }) => related.test(label) && !wanted.test(label));
    const problem = skipped ? wrongBlockText(source, skipped.label, kind) : strayText(source, plain);
    if (problem !== undefined) throw new Error(`${source.name} ${problem}`);
  }
  return [first, ...more];
}

/** Describes the remains of a block, or DER, in the text between the blocks. Other text is allowed there. */
function strayText({ bytes }: PemSource, text: string): string | undefined {
  const between = text.replace(blockPattern, "\n");
  const line = /--(BEGIN|END)[\w -]{0,40}|(BEGIN|END) [A-Z0-9 ]{1,40}--|-----[BEGI]+$/.exec(between)?.[0];
  if (line !== undefined) return `holds a block whose BEGIN or END line is damaged or missing, at "${line}"`;
  // DER begins with two SEQUENCEs, and soon has the OID of its signature algorithm. Text has no such control characters.
  return /0[\x81-\x84].{1,4}0.{1,64}\cF[\cC-\cI]/s.test(Buffer.from(bytes).toString("latin1"))
    ? "holds both PEM and DER: convert all of it to PEM"
    : undefined;
}

function wrongBlockText({ other }: PemSource, label: string, kind: string): string {
  if (label === "OPENSSH PRIVATE KEY") {
    return (
      `holds a private key in OpenSSH format, not a ${kind} in PEM: convert an RSA or ECDSA key in place with ` +
      `"ssh-keygen -p -N '' -m PKCS8 -f FILE", or create a key with "openssl genpkey"`
    );
  }
  if (/^(PKCS ?#?7|CMS)/.test(label)) {
    return `holds a PKCS #7 bundle, not a ${kind}: get its certificates with "openssl pkcs7 -print_certs -in FILE"`;
  }
  if (label.endsWith("CERTIFICATE REQUEST")) {
    return `holds a certificate signing request (CSR), not a ${kind}: a CA has to sign it first`;
  }
  const plain = label.replace(/^(RSA|EC|DSA|ENCRYPTED) (?=P.* KEY$)/, "");
  const isPairPart =
    /^(PRIVATE KEY|CERTIFICATE)$/.test(plain) || (plain === "PUBLIC KEY" && other === "pub-key");
  const found =
    isPairPart || plain === "PUBLIC KEY" ? `a ${plain.toLowerCase()}` : `a PEM block of type "${label}"`;
  return `holds ${found}, not a ${kind}${isPairPart && other !== undefined ? `: is it swapped with ${other}?` : ""}`;
}

const textFormats: readonly (readonly [pattern: RegExp, what: string, advice: string])[] = [
  [
    /^(ssh-|ecdsa-sha2-|sk-)\S+ AAAA/,
    "a public key in OpenSSH format",
    "convert it (ssh-keygen -e -m PKCS8 -f FILE)",
  ],
  [
    /^---- BEGIN SSH2 /,
    "a key in SSH2 format",
    "convert it (ssh-keygen -i -f FILE, then ssh-keygen -e -m PKCS8)",
  ],
  [/^PuTTY-User-Key-File/, "a PuTTY key", "convert it (puttygen FILE -O private-openssh -o key.pem)"],
  [/^[{[].*"kty"\s*:/s, "a JSON Web Key (JWK)", "convert it to PEM"],
  [
    /^LS0tLS1CRUdJT/,
    "PEM that is encoded in base64, as in a Kubernetes Secret",
    "decode it (base64 -d FILE)",
  ],
  [/^M[A-I][A-Za-z0-9+/=\s]{40,}$/, "base64 without the BEGIN and END lines of PEM", "add these lines"],
];

function notPemText({ bytes }: PemSource, text: string, kind: string): string {
  if (text.trim() === "") return "is empty";
  const [, name, advice] =
    derFormat(bytes) ?? textFormats.find(([pattern]) => pattern.test(text.trim())) ?? [];
  if (name !== undefined) return `holds ${name}, not a ${kind} in PEM: ${advice}`;
  const other = fileKindOf(bytes);
  return other === undefined ? `holds no ${kind} in PEM` : `is ${wrongFormatText(other, `a ${kind} in PEM`)}`;
}

function derFormat(bytes: Uint8Array): readonly [unknown, what: string, advice: string] | undefined {
  const key = Buffer.from(bytes);
  const isPrivate = (type: "pkcs8" | "pkcs1" | "sec1") => createPrivateKey({ key, format: "der", type });
  const start = key.toString("hex", 0, 24);
  const formats: readonly (readonly [matches: () => unknown, what: string, advice: string])[] = [
    [
      () => /^30(80|81..|82....|83......)02010330/.test(start),
      "a PKCS #12 bundle (.p12, .pfx)",
      "extract its key and certificates (openssl pkcs12 -in FILE -nodes -out bundle.pem)",
    ],
    [
      () => /^30(80|81..|82....)06092a864886f70d010702/.test(start),
      "a PKCS #7 bundle in DER",
      "convert it (openssl pkcs7 -inform DER -print_certs -in FILE)",
    ],
    [
      () => /^30(..|81..|82....)30..06..2a864886f70d01(05|0c)/.test(start),
      "an encrypted private key in DER",
      "decrypt and convert it (openssl pkey -inform DER -in FILE)",
    ],
    [
      () => /^(feedfeed|cececece)/.test(start),
      "a Java keystore",
      "convert it to PKCS #12 (keytool -importkeystore) and that to PEM (openssl pkcs12 -nodes)",
    ],
    [
      () => new X509Certificate(key),
      "a certificate in DER",
      "convert it (openssl x509 -inform DER -in FILE)",
    ],
    ...(["pkcs8", "pkcs1", "sec1"] as const).map(
      (type) =>
        [
          () => isPrivate(type),
          "a private key in DER",
          "convert it (openssl pkey -inform DER -in FILE)",
        ] as const,
    ),
    ...(["spki", "pkcs1"] as const).map(
      (type) =>
        [
          () => createPublicKey({ key, format: "der", type }),
          "a public key in DER",
          "convert it (openssl pkey -pubin -inform DER -in FILE)",
        ] as const,
    ),
    [() => /^308[12]/.test(start), "DER data of another kind", "check that it is the right file"],
  ];
  return formats.find(([matches]) => orUndefined(matches));
}

function pemOf(certificates: readonly X509Certificate[]): Buffer {
  return Buffer.from(certificates.map((certificate) => certificate.toString()).join(""));
}

/** Returns undefined if OpenSSL cannot parse its input. The caller supplies its own error message. */
function orUndefined<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch (error) {
    if (error instanceof Error) return undefined;
    throw error;
  }
}
