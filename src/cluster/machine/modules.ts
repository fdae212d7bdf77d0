import { checkSyscall, closeDescriptor, libc, ptr } from "../../platform/ffi.ts";
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";

const AF_INET = 2;
const SOCK_DGRAM = 2;
const SIOCGIFINDEX = 0x8933n;

/**
 * Tries to load a module; the caller checks the result. A container has neither modprobe nor the
 * host's modules. There the kernel is asked for a network interface of the module's name, which it
 * answers by loading that module if the caller has CAP_SYS_MODULE (dev_load in
 * net/core/dev_ioctl.c). Docker does the same.
 */
export function loadModule(name: string): void {
  if (which("modprobe") && runSync(["modprobe", name]).code === 0) return;
  const socket = checkSyscall(libc().socket(AF_INET, SOCK_DGRAM, 0), "socket");
  const request = Buffer.alloc(40);
  request.write(name, 0, 15);
  libc().ioctl(socket, SIOCGIFINDEX, ptr(request));
  closeDescriptor(socket);
}
