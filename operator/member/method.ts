// Typed descriptors of etcd's gRPC methods.
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import type { MethodOf } from "../../node/common/etcd-client/channel.ts";
import type { Endpoint } from "./port.ts";

export type Method<I extends DescMessage, O extends DescMessage> = MethodOf<
  MessageInitShape<I>,
  MessageShape<O>
>;

export function method<I extends DescMessage, O extends DescMessage>(
  path: string,
  request: I,
  response: O,
  protoPackage = "etcdserverpb",
): Method<I, O> {
  return {
    path: `/${protoPackage}.${path}`,
    request: { encode: (message) => toBinary(request, create(request, message)) },
    response: { decode: (bytes) => fromBinary(response, bytes) },
  };
}

/** Rejects with a MemberError. */
export type Call = <I extends DescMessage, O extends DescMessage>(
  at: Endpoint,
  method: Method<I, O>,
  message: MessageInitShape<I>,
  timeoutMs: number,
) => Promise<MessageShape<O>>;
