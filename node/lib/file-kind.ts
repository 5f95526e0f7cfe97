// Recognises files by their first bytes, so that an error can say what a file is instead of calling it damaged.

export interface FileKind {
  /** The name of the format for error messages, such as "a zip archive". It completes the sentence "the file is ...". */
  readonly name: string;
  /** How to unpack the content; undefined if unpacking would not help. */
  readonly advice?: string;
  /** Set for the formats that etcdlike can unpack. */
  readonly packing?: "gzip" | "zstd" | "tar" | "zip" | "age";
}

/** The number of leading bytes that are needed to recognise a file's format. */
export const sniffBytes = 4096;

const compressed = (format: string, command: string): FileKind => ({
  name: `compressed with ${format}`,
  advice: `decompress it first (${command})`,
});
const archive = (format: string, command: string): FileKind => ({
  name: `a ${format} archive`,
  advice: `extract it first (${command})`,
});
const encrypted = (tool: string, command: string): FileKind => ({
  name: `encrypted with ${tool}`,
  advice: `decrypt it first (${command})`,
});

export const lmdbKind: FileKind = { name: "an LMDB file, such as the store of etcdlike" };

/** Each signature is a pattern over hex digits, with its byte offset in the file. */
const signatures: readonly (readonly [offset: number, pattern: RegExp, kind: FileKind])[] = [
  [0, /^1f8b08/, { ...compressed("gzip", "gunzip"), packing: "gzip" }],
  [0, /^(28b52ffd|5.2a4d18)/, { ...compressed("zstd", "unzstd"), packing: "zstd" }],
  [0, /^504b(0304|0506)/, { ...archive("zip", "unzip"), packing: "zip" }],
  [257, /^7573746172(00|20)/, { ...archive("tar", "tar -xf"), packing: "tar" }],
  [0, /^fd377a585a00/, compressed("xz", "unxz")],
  [0, /^5d0000.{4}(f{16}|.{10}000000)/, compressed("lzma", "unlzma")],
  [0, /^425a683[1-9]/, compressed("bzip2", "bunzip2")],
  [0, /^(04224d18|02214c18)/, compressed("lz4", "lz4 -d")],
  [0, /^4c5a495001/, compressed("lzip", "lzip -d")],
  [0, /^894c5a4f00/, compressed("lzop", "lzop -d")],
  [0, /^1f9d/, compressed("compress", "uncompress")],
  [0, /^ff060000(734e61507059|53327354774f)/, compressed("Snappy or S2", "s2d")],
  [0, /^377abcaf271c/, archive("7-Zip", "7z x")],
  [0, /^526172211a07/, archive("RAR", "unrar x")],
  [0, /^53616c7465645f5f/, encrypted("openssl enc", "openssl enc -d")],
  [0, /^(8c..04|84..03|85....03|c3..0[456]|c1.{2,4}03)/, encrypted("OpenPGP", "gpg --decrypt")],
  [0, /^53514c69746520666f726d617420/, { name: "an SQLite database" }],
  [0, /^(feedfeed|cececece)/, { name: "a Java keystore" }],
  [16, /^edda0ced/, { name: "a bbolt database" }],
  [24, /^dec0efbe/, lmdbKind],
  [8, /^080410/, { name: "a segment of a write-ahead log" }],
];

const textSignatures: readonly (readonly [pattern: RegExp, kind: FileKind])[] = [
  [/^age-encryption\.org\//, { ...encrypted("age", "age --decrypt"), packing: "age" }],
  [/^-----BEGIN AGE ENCRYPTED FILE/, encrypted("age", "age --decrypt")],
  [/^-----BEGIN PGP MESSAGE/, encrypted("OpenPGP", "gpg --decrypt")],
  [/^\$ANSIBLE_VAULT;/, encrypted("Ansible Vault", "ansible-vault decrypt")],
  [/^version https:\/\/git-lfs/, { name: "a Git LFS pointer", advice: "fetch its content (git lfs pull)" }],
  [/^\s*<[?!a-z]/i, { name: "an HTML or XML document, perhaps the error page of a download" }],
  [/^\s*[{[]\s*["{]/, { name: "a JSON document" }],
  [/^[A-Za-z0-9+/]{60}[A-Za-z0-9+/=\r\n]*$/, { name: "base64 text", advice: "decode it first (base64 -d)" }],
  [/^.{0,12}\{"Root":\{"Path"/s, { name: "a Raft .snap file, which holds only the members and no keys" }],
];

/** Returns undefined for content of no known kind, which includes ordinary text. */
export function fileKindOf(head: Uint8Array): FileKind | undefined {
  const bytes = Buffer.from(head.buffer, head.byteOffset, Math.min(head.length, sniffBytes));
  const binary = signatures.find(([at, pattern]) => pattern.test(bytes.toString("hex", at, at + 16)));
  return binary?.[2] ?? textSignatures.find(([pattern]) => pattern.test(bytes.toString("latin1")))?.[1];
}

/** Returns, for example, "compressed with xz, not an etcd snapshot: decompress it first (unxz)". */
export function wrongFormatText({ name, advice }: FileKind, expected: string): string {
  return `${name}, not ${expected}${advice === undefined ? "" : `: ${advice}`}`;
}
