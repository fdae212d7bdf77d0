// Types for the Deno APIs that kubun uses (docs.deno.com/api/deno). Deno's own types cannot be
// installed beside Bun's.

type OpaquePointer = { readonly brand: unique symbol } | null;

export interface ForeignFunction {
  /** The symbol, if it differs from the function's name. */
  name?: string;
  parameters: readonly string[];
  result: string;
  /** Runs on another thread, and returns a promise. */
  nonblocking?: boolean;
}

declare global {
  /** Only src/platform/runtime/adapter/deno may use it. */
  var Deno: {
    readonly UnsafePointer: {
      of(bytes: ArrayBufferView): OpaquePointer;
      create(address: bigint): OpaquePointer;
      value(pointer: OpaquePointer): bigint;
    };
    readonly UnsafePointerView: new (at: OpaquePointer) => { getInt32(): number };
    dlopen<Name extends string>(
      library: string,
      symbols: Record<Name, ForeignFunction>,
    ): { symbols: Record<Name, (...args: unknown[]) => unknown> };
    listen(options: { transport: "unix"; path: string } | { hostname: string; port: number }): {
      readonly addr: { hostname: string };
      close(): void;
    };
  };
}
