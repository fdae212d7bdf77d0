// What the wire needs of protobuf-es, file by file: its index also loads the JSON
// mapping and every well-known type, which cost a start 14 ms and 3 MiB. Those
// files have no name of their own, so they are found beside the index, wherever
// a package manager has put it.
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { isOneFile } from "../../platform/program.ts";

type ProtobufEs = typeof import("@bufbuild/protobuf");

const load = createRequire(import.meta.url);
// A program of one file has all of the package in itself.
const folder = isOneFile ? "" : dirname(load.resolve("@bufbuild/protobuf"));

/** All of protobuf-es with the JSON mapping, loaded at the first call. `bun build` looks for this form. */
export const protobufEs = () => (isOneFile ? require("./protobuf-whole.ts") : load("@bufbuild/protobuf")) as ProtobufEs;

const from = (file: string) => (isOneFile ? require("./protobuf-wire.ts") : load(join(folder, file))) as ProtobufEs;

export const { create } = from("create.js");
export const { fromBinary } = from("from-binary.js");
export const { toBinary } = from("to-binary.js");
