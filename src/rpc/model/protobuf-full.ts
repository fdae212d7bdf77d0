// For the bundled build: calling `require` on the package itself would bundle a second, CommonJS
// copy.
export * from "@bufbuild/protobuf";
