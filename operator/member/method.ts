// Adapts the generated descriptors of etcd's gRPC methods to the channel.
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import type { MethodOf } from "../../node/common/etcd-client/channel.ts";

export function methodOf<I extends DescMessage, O extends DescMessage>(
  descriptor: DescMethodUnary<I, O>,
): MethodOf<MessageInitShape<I>, MessageShape<O>> {
  const { parent, name, input, output } = descriptor;
  return {
    path: `/${parent.typeName}/${name}`,
    request: { encode: (message) => toBinary(input, create(input, message)) },
    response: { decode: (bytes) => fromBinary(output, bytes) },
  };
}
