// For programs of one file: the bundler leaves out what these three do not need.
// biome-ignore lint/style/noRestrictedImports: this is where protobuf.ts takes them from
export { create, fromBinary, toBinary } from "@bufbuild/protobuf";
