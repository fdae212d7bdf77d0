import type { Pointer as BunPointer } from "bun:ffi";
// biome-ignore lint/style/noRestrictedImports: Bun's calls access(2)
import { accessSync, close } from "node:fs";
import type { NetConnectOpts } from "node:net";
import type { Functions, Native, Signature } from "../../model/native.ts";

let loaded: typeof import("bun:ffi") | undefined;

/** A static import would fail on the other runtimes. */
export function ffi(): typeof import("bun:ffi") {
  loaded ??= process.getBuiltinModule("bun:ffi") as typeof import("bun:ffi");
  return loaded;
}

export const bunNative: Native = {
  dlopen: <S extends Record<string, Signature>>(library: string, signatures: S) =>
    ffi().dlopen<Record<string, Signature>>(library, signatures).symbols as object as Functions<S>,
  addressOf: (view) => ffi().ptr(view),
  readInt32: (at) => ffi().read.i32(at as BunPointer, 0),
  checkAccess: (path, mode) => accessSync(path, mode),
  closeDescriptorInBackground: (fd) => close(fd, () => undefined),
  streamOf: (fd, options) =>
    process.getBuiltinModule("node:net").connect({ fd, ...options } as NetConnectOpts),
};
