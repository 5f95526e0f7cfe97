// The values that chain-topics.ts puts into certificates: valid ones, borderline ones and malformed ones.
import { generateKeyPairSync } from "node:crypto";
import {
  address,
  der,
  email,
  type extensionIds,
  host,
  objectId,
  type Signer,
  sequence,
  signerOf,
  text,
  uri,
} from "../../../node/network/tls/testing/drafts.ts";

const zeros = (count: number): string => "00".repeat(count);
const ones = (count: number): string => "ff".repeat(count);
const mapped = `${zeros(10)}ffff`;

export const hosts = [
  ...[
    "a.example",
    "A.Example",
    "b.a.example",
    "ba.example",
    "example",
    "*.example",
    "*.A.example",
    "*a.example",
  ],
  ...["*", "b.*.example", "a_b.example", "-a.example", "10.0.0.1", "other", "", "a.example.", ".a.example"],
  ...["b..a.example", "a b.example", "a.example\0.other"],
];
export const verifiedHosts = [
  ...hosts,
  ...[
    "c.example",
    "C.a.example.",
    ".",
    ".example",
    "a.example..",
    "\u212a.example",
    "[a.example]",
    "[10.0.0.1]",
  ],
  ...[
    "010.0.0.1",
    "10.0.0.1.",
    "::ffff:10.0.0.1",
    "::ffff:a00:1",
    "::10.0.0.1",
    "[::1]",
    "::1%lo",
    "fd00::1",
  ],
];
export const plainNames = [
  ...hosts.map(host),
  ...["0a000001", "0a090001", "09000001", "c0a80001", `${zeros(15)}01`, `fd${zeros(14)}01`].map(address),
];
export const plainBases = [
  ...[
    "example",
    ".example",
    "a.example",
    ".a.example",
    "A.EXAMPLE",
    "b.a.example",
    "other",
    "*.example",
    "",
  ].map(host),
  ...["0a000000ff000000", "0a000000ffff0000", "09000000ff000000", "0a000001ffffffff", zeros(8)].map(address),
  ...[zeros(32), `fd${zeros(15)}ff${zeros(15)}`].map(address),
];

export const directoryName = der(0xa4, sequence());
export const otherNames = [
  ...[
    "a@example",
    "a@b.example",
    "A@EXAMPLE",
    "a",
    "@example",
    "a@",
    "a..b@example",
    "a@example.",
    '"a b"@example',
    "a b@example",
  ].map(email),
  ...[
    "spiffe://example/a",
    "https://u:p@a.example:1/%41?b#c",
    "urn:a:b",
    "a/b",
    "//example",
    "a:///b",
    "",
  ].map(uri),
  ...["a://10.0.0.1", "a://10.0.0.1:1", "a://[::1]", "a://[::1]:1", "a://example.:1", "a://:1"].map(uri),
  ...[address(`${mapped}0a000001`), address(`${mapped}c0a80001`), directoryName, der(0x88, "2a03")],
];
export const otherBases = [
  ...["example", ".example", "a@example", ""].map(email),
  ...["example", ".example", ""].map(uri),
  ...[
    "0a000005ff000000",
    "0a0a0000ff000000",
    `${mapped}0a000000${ones(13)}000000`,
    `${mapped}0a000000${zeros(16)}`,
  ].map(address),
  directoryName,
];
export const malformedNames = [
  ...[
    host("\xe4.example"),
    email("\xe4@example"),
    address(""),
    address("0a0000"),
    address("0a000001ffffffff"),
  ],
  ...[
    "a://\xe4",
    "a://a b",
    "a://example.",
    "a://a..b",
    "a://a:b",
    "http://a:1:2",
    ":a",
    "1:a",
    "a://[a]",
    "a://[::1",
  ].map(uri),
  ...[
    "a://a/%zz",
    "a://a#%",
    "a://%41",
    "a://a^b@c",
    "a://a/\n",
    "a://a[::1]",
    "a://[10.0.0.1]",
    "a:b\x7f",
  ].map(uri),
  ...["82810161", "9f020161", "8205", der(0xa2, host("a.example"))],
];
export const malformedBases = [
  ...["example.", ".", "..example", "a b", "\xe4"].map(host),
  ...["a@", "@example", "a@b@example.", "a b@example", "example."].map(email),
  ...["10.0.0.1", "::1", "example."].map(uri),
  ...["", "0a000000", "0a000000ff00ff00", "0a000000fd000000", zeros(16)].map(address),
  "",
];

export const policies = ["2a01", "2a02", "2a03", "551d2000"];
export const usages = [
  "2b06010505070301",
  "2b06010505070302",
  "2b06010505070304",
  "551d2500",
  "2a03",
  "6086480186f8420401",
];

const location = uri("http://example/a");
/** The first value of each extension is valid. */
export const extensionValues: Readonly<Record<keyof typeof extensionIds, readonly (Uint8Array | string)[]>> =
  {
    subjectKeyId: ["040101", "0400", "020101", ""],
    keyUsage: ["03020186", "0303070080", "030100", "03020704", "03020804", "030101", "04020204", "0300", ""],
    names: [sequence(host("a.example")), "3000", sequence(directoryName), "3100", ""],
    basicConstraints: [
      ...[
        "30060101ff020105",
        "3003010101",
        "30040102ffff",
        "30020100",
        "30060101ff0201ff",
        "30070101ff02020005",
      ],
      ...[
        "30050101ff0200",
        "300e0101ff0209008000000000000000",
        "3081030101ff",
        "30060201050101ff",
        "30030101ff00",
        "",
      ],
    ],
    nameConstraints: [
      ...[
        "3006a00430028200",
        "3000",
        "3002a000",
        "3004a000a100",
        "3006a004300282000500",
        "3008a004300282000500",
      ],
      ...["3008a100a00430028200", "3006a00431028200", "3006a20430028200", "300ca00430028200a00430028200"],
    ],
    distributionPoints: [
      sequence(sequence(der(0xa0, der(0xa0, location)))),
      "3000",
      "30023000",
      "30063004a002a100",
      "30020500",
      "30043002a000",
      "",
    ],
    policies: [
      "3006300406022a01",
      "3000",
      "300c300406022a01300406022a01",
      "30023000",
      "3006300406028001",
      "300430020600",
      "300b300906072affffffffff7f",
      "",
    ],
    policyMappings: ["300a300806022a0106022a02", "3006300406022a01", "30020500", ""],
    authorityKeyId: ["3003800101", "3000", "30028005", "040101", ""],
    policyConstraints: ["3003800109", "3000", "30028000", "300480020001", "30038001ff", "30028100", ""],
    usages: [
      sequence(objectId("551d2500")),
      "3000",
      "30060404551d2500",
      "30080604551d25000500",
      "300f0604551d250006072affffffffff7f",
      "30080604551d25000600",
      "",
    ],
    inhibitAnyPolicy: ["020101", "0200", "0201ff", "02020001", "0500", ""],
    authorityAccess: [
      sequence(sequence(objectId("2b06010505073001"), location)),
      "3000",
      "30023000",
      "30020500",
      "",
    ],
    unknown: ["0500", ""],
  };

export const versions = ["", "a003020100", "a003020101", "a003020103", "a0030201ff", "a00402020200"];
export const serials = ["020100", "0201ff", "02020080", "02020001", "02810101", der(0x02, `7f${ones(24)}`)];
export const validTimes = [
  ...["291231235959Z", "300101000000Z", "300101000001Z", "491231235959Z", "500101000000Z"].map((time) =>
    text(0x17, time),
  ),
  ...["00010101000000Z", "20291231235959Z", "99991231235959Z"].map((time) => text(0x18, time)),
];
export const oddTimes = [
  ...[
    "",
    "never",
    "290230000000Z",
    "311301000000Z",
    "310101240000Z",
    "310101000060Z",
    "3101010000Z",
    "310101000000",
  ].map((time) => text(0x17, time)),
  ...["310101000000+0100", "290101000000-0000"].map((time) => text(0x17, time)),
  ...["20310101000000.5Z", "203101010000Z", "310101000000Z"].map((time) => text(0x18, time)),
];
export const nameValues = [
  ...[
    text(0x13, "a*&"),
    text(0x13, "a_b"),
    text(0x13, "a@b"),
    text(0x16, "a@b"),
    text(0x16, "\xe4"),
    text(0x14, "\xe4"),
  ],
  ...[
    text(0x12, "1 2"),
    text(0x12, "a"),
    der(0x0c, "c3a4"),
    der(0x0c, "c3"),
    der(0x0c, "eda080"),
    der(0x0c, "efbbbf61"),
  ],
  ...["0061", "00610000", "00", "fffe", "fdd0", "d83dde00"].map((bytes) => der(0x1e, bytes)),
  ...[der(0x1c, "00000061"), der(0x03, "0061"), der(0x2c, text(0x0c, "a")), sequence(), "0c810161"],
];

const rsaId = objectId("2a864886f70d010101");
const rsaKey = (modulus: string, exponent: string, parameters = "0500"): Buffer =>
  sequence(sequence(rsaId, parameters), der(0x03, "00", sequence(der(0x02, modulus), der(0x02, exponent))));
const ecKey = (point: string): Buffer =>
  sequence(sequence(objectId("2a8648ce3d0201"), objectId("2a8648ce3d030107")), der(0x03, "00", point));
const spki = { type: "spki", format: "der" } as const;

/** Public keys that sign nothing. */
export const oddKeys = [
  ...[
    rsaKey(`00${ones(1024)}`, "03"),
    rsaKey(`01${ones(1024)}`, "03"),
    rsaKey(ones(256), "03"),
    rsaKey(`80${ones(255)}`, "03"),
  ],
  ...["00", "01", "04", "81", `01${ones(8)}`].map((exponent) => rsaKey(`00${ones(256)}`, exponent)),
  ...[rsaKey(`00${ones(256)}`, "03", ""), rsaKey(`0000${ones(256)}`, "03")],
  ...[ecKey(`04${ones(64)}`), ecKey("00"), ecKey(`02${zeros(31)}05`)],
  sequence(sequence(objectId("2a0304")), der(0x03, "0001")),
  sequence(sequence(objectId("2b6570")), der(0x03, "00", ones(31))),
  sequence(sequence(objectId("2b6570"), "0500"), der(0x03, "00", ones(32))),
  sequence(sequence(objectId("2a8648ce380401")), der(0x03, "00020105")),
  generateKeyPairSync("x25519").publicKey.export(spki),
];

function pss(hashId: string, saltLength: number, parameters = "0500"): Buffer {
  const hash = sequence(objectId(hashId), parameters);
  const mask = sequence(objectId("2a864886f70d010108"), hash);
  const salt = der(0x02, Uint8Array.of(saltLength));
  return sequence(
    objectId("2a864886f70d01010a"),
    sequence(der(0xa0, hash), der(0xa1, mask), der(0xa2, salt)),
  );
}

function signers(): readonly Signer[] {
  const rsa = generateKeyPairSync("rsa", { modulusLength: 1280 });
  const withRsa = (last: string, parameters = "0500"): Buffer =>
    sequence(objectId(`2a864886f70d0101${last}`), parameters);
  const sha256WithRsa = { algorithm: withRsa("0b"), hash: "sha256" };
  const sha384WithEc = { algorithm: sequence(objectId("2a8648ce3d040303")), hash: "sha384" };
  const ec = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const sha2 = "6086480165030402";
  return [
    ...[
      sha256WithRsa,
      { algorithm: withRsa("0c", ""), hash: "sha384" },
      { algorithm: withRsa("0d"), hash: "sha512" },
      { algorithm: withRsa("0e"), hash: "sha224" },
      { algorithm: withRsa("05"), hash: "sha1" },
      { algorithm: withRsa("04"), hash: "md5" },
      { algorithm: pss(`${sha2}01`, 32), hash: "sha256", saltLength: 32 },
      { algorithm: pss(`${sha2}02`, 48, ""), hash: "sha384", saltLength: 48 },
      { algorithm: pss(`${sha2}03`, 64), hash: "sha512", saltLength: 64 },
      { algorithm: pss(`${sha2}01`, 48), hash: "sha256", saltLength: 48 },
      { algorithm: pss(`${sha2}04`, 28), hash: "sha224", saltLength: 28 },
      { algorithm: withRsa("0a", "3000"), hash: "sha1", saltLength: 20 },
      sha384WithEc,
    ].map((how) => signerOf(rsa, how)),
    signerOf(generateKeyPairSync("rsa", { modulusLength: 768 }), sha256WithRsa),
    signerOf(
      generateKeyPairSync("rsa", { modulusLength: 1024, publicExponent: 2 ** 31 + 11 }),
      sha256WithRsa,
    ),
    signerOf(generateKeyPairSync("rsa-pss", { modulusLength: 1024 }), {
      algorithm: pss(`${sha2}01`, 32),
      hash: "sha256",
      saltLength: 32,
    }),
    ...["P-224", "P-384", "P-521", "secp256k1"].map((namedCurve) =>
      signerOf(generateKeyPairSync("ec", { namedCurve }), sha384WithEc),
    ),
    signerOf(generateKeyPairSync("ec", { namedCurve: "P-256", paramEncoding: "explicit" }), sha384WithEc),
    signerOf(ec, { algorithm: sequence(objectId("2a8648ce3d0401")), hash: "sha1" }),
    signerOf(ec, { algorithm: sequence(objectId("2a8648ce3d040304"), "0500"), hash: "sha512" }),
    signerOf(generateKeyPairSync("ed25519"), { algorithm: sequence(objectId("2b6570")), hash: null }),
    signerOf(generateKeyPairSync("ed25519"), { algorithm: sequence(objectId("2b6570"), "0500"), hash: null }),
    signerOf(generateKeyPairSync("ed448"), { algorithm: sequence(objectId("2b6571")), hash: null }),
  ];
}

export const oddSigners = signers();
