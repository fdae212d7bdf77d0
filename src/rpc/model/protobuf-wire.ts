// For the bundled build: lets the bundler drop everything that these three functions do not need.
// biome-ignore lint/style/noRestrictedImports: this is where protobuf.ts takes them from
export { create, fromBinary, toBinary } from "@bufbuild/protobuf";
