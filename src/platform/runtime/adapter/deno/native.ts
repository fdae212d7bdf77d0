import type { SocketConstructorOpts } from "node:net";
import type { Functions, Native, Signature } from "../../model/native.ts";
import { execveSignatures } from "../libc-execve.ts";
import type { ForeignFunction } from "./api.ts";
import { net, util } from "./modules.ts";

/** Pointers are passed as integers, because Deno's own are objects, which allow no arithmetic. */
const foreignFunction = ({ args, returns }: Signature): ForeignFunction => ({
  parameters: args.map((type) => (type === "ptr" ? "usize" : type)),
  result: returns === "ptr" ? "usize" : returns,
});

function withNullPointers(call: (...args: unknown[]) => unknown, { args, returns }: Signature) {
  if (!args.includes("ptr") && returns !== "ptr") return call;
  return (...values: unknown[]): unknown => {
    for (let i = 0; i < args.length; i++) values[i] ??= 0;
    const result = call(...values);
    return returns === "ptr" ? Number(result) || null : result;
  };
}

function dlopen<const S extends Record<string, Signature>>(
  library: string,
  signatures: S,
): Functions<S> {
  const entries = Object.entries(signatures);
  const { symbols } = Deno.dlopen(
    library,
    Object.fromEntries(entries.map(([name, signature]) => [name, foreignFunction(signature)])),
  );
  return Object.fromEntries(
    entries.map(([name, signature]) => [name, withNullPointers(symbols[name]!, signature)]),
  ) as Functions<S>;
}

export const addressOf = (view: ArrayBufferView): number =>
  Number(Deno.UnsafePointer.value(Deno.UnsafePointer.of(view)));

const readInt32 = (at: number): number =>
  new Deno.UnsafePointerView(Deno.UnsafePointer.create(BigInt(at))).getInt32();

const isMacOs = (): boolean => process.platform === "darwin";
const libcName = (): string => (isMacOs() ? "/usr/lib/libSystem.B.dylib" : "libc.so.6");

function bindLibc() {
  const errnoLocation = isMacOs() ? "__error" : "__errno_location";
  const location = dlopen(libcName(), { [errnoLocation]: { args: [], returns: "ptr" } });
  return {
    errno: (): number => readInt32(location[errnoLocation]!()!),
    ...dlopen(libcName(), {
      ...execveSignatures,
      access: { args: ["ptr", "i32"], returns: "i32" },
      close: { args: ["i32"], returns: "i32" },
      connect: { args: ["i32", "ptr", "u32"], returns: "i32" },
      inet_pton: { args: ["i32", "ptr", "ptr"], returns: "i32" },
      getsockopt: { args: ["i32", "i32", "i32", "ptr", "ptr"], returns: "i32" },
      // This is variadic, so the binding works only on Linux.
      ioctl: { args: ["i32", "u64", "ptr"], returns: "i32" },
      posix_openpt: { args: ["i32"], returns: "i32" },
      socketpair: { args: ["i32", "i32", "i32", "ptr"], returns: "i32" },
    }),
  };
}

let bound: ReturnType<typeof bindLibc> | undefined;

/** The functions of the C library that this adapter needs itself. */
export function libc(): ReturnType<typeof bindLibc> {
  bound ??= bindLibc();
  return bound;
}

/** An error as Node.js makes them, for a positive `errno`. */
export function systemError(call: string, errno: number): Error {
  const code = util().getSystemErrorName(-errno);
  const [, description] = util().getSystemErrorMap().get(-errno) ?? [];
  return Object.assign(new Error(`${call} ${code}: ${description}`), { code, errno: -errno });
}

export function check(result: number, call: string): number {
  if (result === -1) throw systemError(call, libc().errno());
  return result;
}

/** Keeps the last path alive, because its address does not. */
let pathBytes: Buffer;

export function checkAccess(path: string, mode: number): void {
  pathBytes = Buffer.from(`${path}\0`);
  if (libc().access(addressOf(pathBytes), mode) === 0) return;
  const errno = -libc().errno();
  const [code, description] = util().getSystemErrorMap().get(errno) ?? [];
  const error = new Error(`${code}: ${description}, access '${path}'`);
  throw Object.assign(error, { code, errno, path });
}

/** Deno's handles have no `fd`. This method returns a copy of it, which the caller owns. */
export interface Handle {
  fdForIpc(): number;
}

const F_SETFD = 2;
const FD_CLOEXEC = 1;

/** A copy of a handle's descriptor, which is made on first use. */
export class LazyDescriptor {
  #fd: number | undefined;

  of(handle: Handle): number {
    if (this.#fd === undefined) {
      this.#fd = check(handle.fdForIpc(), "dup");
      libc().fcntl(this.#fd, F_SETFD, FD_CLOEXEC);
    }
    return this.#fd;
  }

  close(): void {
    if (this.#fd !== undefined) libc().close(this.#fd);
    this.#fd = undefined;
  }
}

let closeOnThread: ((fd: number) => unknown) | undefined;

interface TcpBinding {
  TCP: new (
    type: number,
  ) => NonNullable<SocketConstructorOpts["handle"]> & { open(fd: number): number };
  constants: { SOCKET: number };
}

declare global {
  namespace NodeJS {
    interface Process {
      binding(name: "tcp_wrap"): TcpBinding;
    }
  }
}

export const denoNative: Native = {
  dlopen,
  addressOf,
  readInt32,
  checkAccess,

  closeDescriptorInBackground(fd) {
    closeOnThread ??= Deno.dlopen(libcName(), {
      close: { parameters: ["i32"], result: "i32", nonblocking: true },
    }).symbols.close;
    closeOnThread(fd);
  },

  streamOf(fd, options) {
    // Given a descriptor, node:net accepts only TCP, although this handle works on any socket.
    const { TCP, constants } = process.binding("tcp_wrap");
    const handle = new TCP(constants.SOCKET);
    const status = handle.open(fd);
    if (status < 0) throw systemError("open", -status);
    return new (net().Socket)({ handle, ...options, readable: true, writable: true });
  },
};
