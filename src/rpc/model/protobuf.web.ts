// protobuf-es for the web build, which is a bundle and so cannot load a package's files by their
// paths.
import * as protobuf from "./protobuf-full.ts";

export { create, fromBinary, toBinary } from "./protobuf-wire.ts";

export const protobufEs = (): typeof protobuf => protobuf;
