// The foreign function interface of this runtime, in Bun's form.
import type { Ffi } from "./apis.ts";
import { denoFfi } from "./deno-ffi.ts";
import { isDeno } from "./runtime.ts";

// A static import would fail on Deno, which has no bun:ffi.
export const ffi = (): Ffi => (isDeno ? denoFfi : (process.getBuiltinModule("bun:ffi") as Ffi));
