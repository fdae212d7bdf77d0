// A page's script that uses Google's grpc-web client, as the stubs of protoc-gen-grpc-web do.
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { GrpcWebClientBase, MethodDescriptor } from "grpc-web";
import { Objects, WatchEvent_Type } from "../../../src/rpc/gen/kubun/cluster/v1/cluster_pb.ts";

const kind = { apiVersion: "v1", kind: "ConfigMap", namespace: "page" };

function argumentsOf(server, token, { name, methodKind, input, output }, request) {
  const path = `/${Objects.typeName}/${name}`;
  const encode = (message) => toBinary(input, create(input, message));
  const descriptor = new MethodDescriptor(path, methodKind, Object, Object, encode, (bytes) => fromBinary(output, bytes));
  return [server + path, request, { authorization: `Bearer ${token}` }, descriptor];
}

const nameOf = ({ content }) => JSON.parse(content.value).metadata.name;

export const list = (server, token, format) =>
  new GrpcWebClientBase({ format }).unaryCall(...argumentsOf(server, token, Objects.method.list, kind)).then(
    ({ items }) => items.map(nameOf),
    ({ code }) => ({ code }),
  );

/** Writes each event into the page. */
export function watch(server, token) {
  new GrpcWebClientBase({ format: "text" })
    .serverStreaming(...argumentsOf(server, token, Objects.method.watch, kind))
    .on("data", ({ type, object }) => document.body.append(`${WatchEvent_Type[type]} ${nameOf(object)};`));
}
