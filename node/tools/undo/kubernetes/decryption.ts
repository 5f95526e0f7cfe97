// Decrypts stored values with kube-apiserver's EncryptionConfiguration. A value is "k8s:enc:PROVIDER:VERSION:NAME:", and then:
//
// | provider  | content                                                                        |
// |-----------|--------------------------------------------------------------------------------|
// | aescbc    | a 16-byte IV, and CBC with padding                                             |
// | aesgcm    | a 12-byte nonce, the data and the tag; the etcd key is the associated data     |
// | secretbox | a 24-byte nonce, and XSalsa20-Poly1305                                         |
// | kms v2    | a protobuf envelope, with data as for aesgcm and a secret that the plugin opens |

import { createDecipheriv, createHmac, randomUUID } from "node:crypto";
import { xsalsa20poly1305 } from "@noble/ciphers/salsa.js";
import { parse } from "yaml";
import { Channel } from "../../../common/etcd-client/channel.ts";
import { concatBytes, utf8 } from "../../../lib/bytes.ts";
import { readTextFile } from "../../../lib/text/text-file.ts";
import { Reader } from "../../../wire/reader.ts";
import type { KeyValue } from "../../../wire/rpc.ts";
import { bytesFields } from "../../kubernetes/decode.ts";
import { encodeField } from "../../kubernetes/edit.ts";
import { encryptionKeyOf, listAt, textAt } from "../../kubernetes/stored-object.ts";

/** Rejects with an Error that has no secret. A wrong key can also give bytes that are no object. */
export type Decrypt = (kv: Pick<KeyValue, "key" | "value">) => Promise<Uint8Array>;

type Opener = (data: Uint8Array, etcdKey: Uint8Array) => Uint8Array | Promise<Uint8Array>;

const kmsTimeoutMs = 10_000;
/** kube-apiserver takes a new seed at each start and key rotation. */
const seedsMax = 10_000;

const ciphers: Readonly<
  Record<string, (secret: Uint8Array, data: Uint8Array, etcdKey: Uint8Array) => Uint8Array>
> = {
  aescbc(secret, data) {
    const decipher = createDecipheriv(`aes-${secret.length * 8}-cbc`, secret, data.subarray(0, 16));
    return concatBytes([decipher.update(data.subarray(16)), decipher.final()]);
  },
  aesgcm: openGcm,
  secretbox: (secret, data) => xsalsa20poly1305(secret, data.subarray(0, 24)).decrypt(data.subarray(24)),
};

/** Throws an Error if the file cannot be read, or is no EncryptionConfiguration. */
export function decryptorOf(path: string): Decrypt {
  const providers = listAt(configurationIn(path), "resources").flatMap((one) => listAt(one, "providers"));
  // The resources may each have a key with the same name.
  const openers = Map.groupBy(providers.flatMap(openersOf), ({ name }) => name);
  return async ({ key, value }) => {
    const name = encryptionKeyOf(value) ?? "";
    let problem = `${path} has no key ${name}`;
    for (const { open } of openers.get(name) ?? []) {
      try {
        return await open(value.subarray(utf8(`k8s:enc:${name}:`).length), key);
      } catch (error) {
        problem = `the key ${name} of ${path} does not decrypt it: ${(error as Error).message}`;
      }
    }
    throw new Error(problem);
  };
}

function configurationIn(path: string): unknown {
  const text = readTextFile(path);
  try {
    const configuration: unknown = parse(text, { logLevel: "error", prettyErrors: false });
    if (listAt(configuration, "resources").length > 0) return configuration;
    throw new Error('it has no list "resources"');
  } catch (error) {
    throw new Error(`${path} is not an EncryptionConfiguration: ${(error as Error).message}`);
  }
}

function openersOf(provider: unknown): readonly { readonly name: string; readonly open: Opener }[] {
  if (textAt(provider, "kms", "apiVersion") === "v2")
    return [
      {
        name: `kms:v2:${textAt(provider, "kms", "name")}`,
        open: kmsOpener(textAt(provider, "kms", "endpoint")),
      },
    ];
  return Object.entries(ciphers).flatMap(([cipher, open]) =>
    listAt(provider, cipher, "keys").map((key) => ({
      name: `${cipher}:v1:${textAt(key, "name")}`,
      open: (data: Uint8Array, etcdKey: Uint8Array) =>
        open(Buffer.from(textAt(key, "secret"), "base64"), data, etcdKey),
    })),
  );
}

function openGcm(secret: Uint8Array, data: Uint8Array, etcdKey: Uint8Array): Uint8Array {
  const decipher = createDecipheriv(
    `aes-${secret.length * 8}-gcm` as "aes-256-gcm",
    secret,
    data.subarray(0, 12),
  );
  decipher.setAAD(etcdKey).setAuthTag(data.subarray(-16));
  return concatBytes([decipher.update(data.subarray(12, -16)), decipher.final()]);
}

/** The field numbers of EncryptedObject. DecryptRequest has the annotations under the same number. */
const envelope = { data: 1, keyId: 2, source: 3, annotations: 4, sourceType: 5 } as const;
const request = { ciphertext: 1, uid: 2, keyId: 3 } as const;
const decryptMethod = {
  path: "/v2.KeyManagementService/Decrypt",
  request: { encode: (bytes: Uint8Array) => bytes },
  response: { decode: (bytes: Uint8Array) => bytesFields(bytes)(1) },
};

function kmsOpener(endpoint: string): Opener {
  const secrets = new Map<string, Promise<Uint8Array>>();
  return async (bytes, etcdKey) => {
    const [data, source] = [bytesFields(bytes)(envelope.data), bytesFields(bytes)(envelope.source)];
    if (secrets.size >= seedsMax) secrets.clear();
    const secret = await secrets.getOrInsertComputed(Buffer.from(source).toString("hex"), () =>
      askPlugin(endpoint, bytes),
    );
    // The source is the key itself if the type is absent, and otherwise a seed for HKDF-Expand.
    if (fieldsNumbered(bytes, envelope.sourceType).length === 0) return openGcm(secret, data, etcdKey);
    const derived = createHmac("sha256", secret)
      .update(data.subarray(0, 32))
      .update(Uint8Array.of(1))
      .digest();
    return openGcm(derived, data.subarray(32), etcdKey);
  };
}

async function askPlugin(endpoint: string, bytes: Uint8Array): Promise<Uint8Array> {
  const message = concatBytes([
    encodeField(request.ciphertext, bytesFields(bytes)(envelope.source)),
    encodeField(request.uid, utf8(randomUUID())),
    encodeField(request.keyId, bytesFields(bytes)(envelope.keyId)),
    ...fieldsNumbered(bytes, envelope.annotations),
  ]);
  const channel = new Channel(endpoint, { tls: undefined });
  return channel.unary(decryptMethod, message, { timeoutMs: kmsTimeoutMs }).finally(() => channel.close());
}

/** Returns each occurrence of a field, with its tag. */
function fieldsNumbered(bytes: Uint8Array, number: number): readonly Uint8Array[] {
  const found: Uint8Array[] = [];
  for (const reader = new Reader(bytes); reader.position < reader.end;) {
    const [start, tag] = [reader.position, reader.tag()];
    reader.skip(tag);
    if (tag >>> 3 === number) found.push(bytes.subarray(start, reader.position));
  }
  return found;
}
