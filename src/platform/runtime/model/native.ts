// Calls to C libraries, and the descriptors that those return.
import type { Socket } from "node:net";

/** An address. It fits in a number, because user space has at most 52 bits. */
export type Pointer = number;

export const FfiType = { ptr: "ptr", i32: "i32", u32: "u32", i64: "i64", u64: "u64" } as const;
export type FfiType = keyof typeof FfiType;

export interface Signature {
  readonly args: readonly FfiType[];
  readonly returns: FfiType;
}

interface ArgumentOf {
  ptr: Pointer | null;
  i32: number;
  u32: number;
  i64: number | bigint;
  u64: number | bigint;
}

interface ResultOf {
  ptr: Pointer | null;
  i32: number;
  u32: number;
  i64: bigint;
  u64: bigint;
}

type Arguments<Types extends readonly FfiType[]> = {
  -readonly [I in keyof Types]: ArgumentOf[Types[I]];
};

export type Functions<Signatures extends Record<string, Signature>> = {
  [Name in keyof Signatures]: (
    ...args: Arguments<Signatures[Name]["args"]>
  ) => ResultOf[Signatures[Name]["returns"]];
};

export interface Native {
  /** Binds the functions of a shared library. Throws if it, or one of them, is missing. */
  dlopen<const S extends Record<string, Signature>>(library: string, signatures: S): Functions<S>;
  /** The address of a view's first byte. It does not keep the buffer alive. */
  addressOf(view: NodeJS.TypedArray | DataView): Pointer;
  readInt32(at: Pointer): number;
  /** access(2). Deno's node:fs only reads the mode, and so is wrong for root, ACLs and mounts. */
  checkAccess(path: string, mode: number): void;
  /** Closes a descriptor from libc on another thread, and ignores errors. */
  closeDescriptorInBackground(fd: number): void;
  /** Takes over a connected socket, which may be a SOCK_SEQPACKET one, as a Node.js stream. */
  streamOf(fd: number, options?: { allowHalfOpen?: boolean }): Socket;
}
