// The functions of macOS's C library that the control plane uses, bound on first use.
import { FfiType as T } from "../runtime/model/native.ts";
import { runtime } from "../runtime/runtime.ts";

function bind() {
  return runtime.dlopen("/usr/lib/libSystem.B.dylib", {
    clock_gettime: { args: [T.i32, T.ptr], returns: T.i32 },
    dup: { args: [T.i32], returns: T.i32 },
    dup2: { args: [T.i32, T.i32], returns: T.i32 },
    // fcntl is variadic, and arm64 passes variadic arguments on the stack, so this binding supports
    // only commands without an argument.
    fcntl: { args: [T.i32, T.i32], returns: T.i32 },
    flock: { args: [T.i32, T.i32], returns: T.i32 },
    proc_listallpids: { args: [T.ptr, T.i32], returns: T.i32 },
    proc_pidinfo: { args: [T.i32, T.i32, T.u64, T.ptr, T.i32], returns: T.i32 },
    sigaction: { args: [T.i32, T.ptr, T.ptr], returns: T.i32 },
    // sync(2) returns void.
    sync: { args: [], returns: T.i32 },
    sysctl: { args: [T.ptr, T.u32, T.ptr, T.ptr, T.ptr, T.u64], returns: T.i32 },
    utimensat: { args: [T.i32, T.ptr, T.ptr, T.i32], returns: T.i32 },
    __error: { args: [], returns: T.ptr },
  });
}

let loaded: ReturnType<typeof bind> | undefined;

export function libSystem(): ReturnType<typeof bind> {
  loaded ??= bind();
  return loaded;
}

/** The macOS errno values that callers check (sys/errno.h). */
export const DarwinErrno = {
  EINVAL: 22,
  ENOTTY: 25,
  EAGAIN: 35,
  ENOTSUP: 45,
  ENOSYS: 78,
  EOPNOTSUPP: 102,
} as const;

/** errno of the calling thread's last failed call. */
export const darwinErrno = (): number => runtime.readInt32(libSystem().__error()!);
