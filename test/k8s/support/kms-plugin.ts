// A plugin for KMS v2 that keeps kube-apiserver's secrets in memory, and returns a handle as their ciphertext.
import { promisify } from "node:util";
import { type handleUnaryCall, Server, ServerCredentials } from "@grpc/grpc-js";
import { concatBytes, textOf, utf8 } from "../../../node/lib/bytes.ts";
import { bytesFields } from "../../../node/tools/kubernetes/decode.ts";
import { encodeField } from "../../../node/tools/kubernetes/edit.ts";

const keyId = utf8("key1");
const annotation = concatBytes([encodeField(1, utf8("kms.example.com")), encodeField(2, utf8("needed"))]);

/** Listens on an endpoint such as unix:///tmp/kms.sock. Resolves to a function that stops it. */
export async function startKmsPlugin(endpoint: string): Promise<() => void> {
  const secrets: Uint8Array[] = [];
  const responses: Record<string, (field: (number: number) => Uint8Array) => readonly Uint8Array[]> = {
    Status: () => [encodeField(1, utf8("v2")), encodeField(2, utf8("ok")), encodeField(3, keyId)],
    Encrypt: (field) => [
      encodeField(1, utf8(`${secrets.push(field(1)) - 1}`)),
      encodeField(2, keyId),
      encodeField(3, annotation),
    ],
    Decrypt(field) {
      const isComplete = textOf(field(3)) === textOf(keyId) && textOf(field(4)) === textOf(annotation);
      return isComplete ? [encodeField(1, secrets[Number(textOf(field(1)))] ?? keyId)] : [];
    },
  };
  const server = new Server();
  const pass = (bytes: Buffer) => bytes;
  for (const [name, respond] of Object.entries(responses)) {
    const handler: handleUnaryCall<Buffer, Buffer> = ({ request }, done) =>
      done(null, Buffer.concat(respond(bytesFields(request))));
    server.register(`/v2.KeyManagementService/${name}`, handler, pass, pass, "unary");
  }
  await promisify(server.bindAsync.bind(server))(endpoint, ServerCredentials.createInsecure());
  return () => server.forceShutdown();
}
