// For programs of one file: to `require` the package itself would bring a second copy, in CommonJS.
export * from "@bufbuild/protobuf";
