// Emulates bun:ffi on Deno.
import type { Ffi } from "./apis.ts";
import { deno, type Pointer } from "./deno-api.ts";

/** Maps Bun's FFI types to Deno's. */
const types = { ptr: "pointer", i32: "i32", i64: "i64", u32: "u32", u64: "u64" } as const;

interface Signature {
  args: readonly string[];
  returns: string;
}

const ffi = {
  FFIType: types,
  ptr: (bytes: ArrayBufferView) => deno().UnsafePointer.of(bytes),
  read: { i32: (at: Pointer, offset = 0) => new (deno().UnsafePointerView)(at).getInt32(offset) },
  dlopen: (name: string, signatures: Record<string, Signature>) => {
    const symbols = Object.entries(signatures).map(([symbol, { args, returns }]) => [
      symbol,
      { parameters: args, result: returns },
    ]);
    return deno().dlopen(name, Object.fromEntries(symbols));
  },
};

export const denoFfi = ffi as unknown as Ffi;
