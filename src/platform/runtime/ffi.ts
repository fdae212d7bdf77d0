// The foreign function interface of this runtime, in Bun's form.
import type { Ffi } from "./apis.ts";
import { denoFfi } from "./deno-ffi.ts";
import { isDeno } from "./runtime.ts";

// Deno knows no module of this name, so it is not imported.
export const ffi = (): Ffi => (isDeno ? denoFfi : (process.getBuiltinModule("bun:ffi") as Ffi));
