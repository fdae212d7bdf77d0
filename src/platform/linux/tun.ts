// TUN devices: network interfaces whose packets a program reads and writes.
import { closeSync, constants, openSync } from "node:fs";
import { Errno, errno, libc, ptr, SystemError } from "../ffi.ts";

// linux/if_tun.h
const TUNSETIFF = 0x400454can;
const TUNSETOFFLOAD = 0x400454d0n;
const IFF_TUN = 0x0001;
const IFF_NO_PI = 0x1000;
const IFF_VNET_HDR = 0x4000;
/** TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO6 and TUN_F_TSO_ECN. */
const OFFLOAD_TCP = 0x01 | 0x02 | 0x04 | 0x08;
/** TUN_F_USO4 and TUN_F_USO6, since Linux 6.2. */
const OFFLOAD_UDP = 0x20 | 0x40;

export interface Tun {
  /** A non-blocking descriptor. Closing it removes the device. */
  fd: number;
  /** TCP segmentation offload is on, and packets have a virtio-net header. */
  tcpOffload: boolean;
  /** UDP segmentation offload is on. */
  udpOffload: boolean;
}

/**
 * Creates a TUN device in the calling thread's network namespace. Closing the descriptor removes
 * it.
 * @param offload enable segmentation offload if the kernel supports it
 */
export function openTun(name: string, offload: boolean): Tun {
  if (Buffer.byteLength(name) > 15)
    throw new Error(`${name} is longer than the 15 bytes allowed for a device name`);
  const attach = (flags: number) => {
    const fd = openSync("/dev/net/tun", constants.O_RDWR | constants.O_NONBLOCK);
    const request = Buffer.alloc(40);
    request.write(name, 0, 15);
    request.writeUInt16LE(flags, 16);
    if (libc().ioctl(fd, TUNSETIFF, ptr(request)) === 0) return fd;
    const code = errno();
    closeSync(fd);
    if (code === Errno.EBUSY)
      throw new Error(`device ${name} already exists and is in use by another process`);
    throw new SystemError(`TUNSETIFF ${name}`, code);
  };
  // This ioctl takes its argument by value.
  const setOffload = (fd: number, features: number) =>
    libc().ioctl(fd, TUNSETOFFLOAD, features) === 0;
  if (offload) {
    const fd = attach(IFF_TUN | IFF_NO_PI | IFF_VNET_HDR);
    if (setOffload(fd, OFFLOAD_TCP | OFFLOAD_UDP))
      return { fd, tcpOffload: true, udpOffload: true };
    if (setOffload(fd, OFFLOAD_TCP)) return { fd, tcpOffload: true, udpOffload: false };
    closeSync(fd);
  }
  return { fd: attach(IFF_TUN | IFF_NO_PI), tcpOffload: false, udpOffload: false };
}
