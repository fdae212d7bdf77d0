// A client of @grpc/grpc-js for a service of proto/.
import {
  create,
  type DescMessage,
  type DescService,
  fromBinary,
  type Message,
  toBinary,
} from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { methodPath } from "../model/service.ts";

const serializer = (desc: DescMessage) => (message: object) =>
  Buffer.from(toBinary(desc, create(desc, message as Message)));
const deserializer = (desc: DescMessage) => (bytes: Buffer) => fromBinary(desc, bytes);

/** The methods have the same names as in our clients, but grpc-js's calling conventions. */
export function grpcJsClient(
  service: DescService,
  address: string,
  credentials: grpc.ChannelCredentials,
): grpc.Client {
  const methods = service.methods.map((method) => [
    method.localName,
    {
      path: methodPath(method),
      requestStream:
        method.methodKind === "client_streaming" || method.methodKind === "bidi_streaming",
      responseStream:
        method.methodKind === "server_streaming" || method.methodKind === "bidi_streaming",
      requestSerialize: serializer(method.input),
      requestDeserialize: deserializer(method.input),
      responseSerialize: serializer(method.output),
      responseDeserialize: deserializer(method.output),
    },
  ]);
  const Client = grpc.makeGenericClientConstructor(Object.fromEntries(methods), service.typeName);
  return new Client(address, credentials);
}
