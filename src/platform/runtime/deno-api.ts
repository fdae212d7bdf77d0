// Types for the Deno APIs that kubun uses (docs.deno.com/api/deno). Deno's own types cannot be
// installed beside Bun's.

export interface Pointer {
  readonly [pointer]: unknown;
}
declare const pointer: unique symbol;

interface Server {
  readonly addr: { port?: number };
  shutdown(): Promise<void>;
}

export interface Deno {
  readonly version: { deno: string };
  readonly UnsafePointer: { of(bytes: ArrayBufferView): Pointer | null };
  readonly UnsafePointerView: new (at: Pointer) => { getInt32(offset: number): number };
  dlopen(
    name: string,
    symbols: Record<string, { parameters: readonly string[]; result: string }>,
  ): { symbols: Record<string, (...args: unknown[]) => unknown> };
  serve(
    options: {
      hostname?: string;
      port?: number;
      path?: string;
      cert?: string;
      key?: string;
      onListen(): void;
    },
    handler: (request: Request) => Response | Promise<Response>,
  ): Server;
}

export const deno = (): Deno => (globalThis as unknown as { Deno: Deno }).Deno;
