// TCP sockets in any network namespace, held by the test's own process. A hundred connection
// attempts cost a few milliseconds, where a program for each would cost a second.
import { closeDescriptor, libc, ptr } from "../../../../src/platform/ffi.ts";
import { inNamespace } from "../../../../src/platform/linux/netns.ts";

const SOCK_STREAM = 1 | 0o4000 | 0o2000000;
const [SOL_SOCKET, SO_ERROR, SO_LINGER] = [1, 4, 13];
const POLLOUT = 4;
const MSG_NOSIGNAL = 0x4000;

/** The kernel answers within the call that sends, so this covers only neighbor discovery. */
const ANSWER_TIME = 120;

function socketAddress(ip: string, port: number): Buffer {
  const isV6 = ip.includes(":");
  const bytes = Buffer.alloc(isV6 ? 28 : 16);
  bytes.writeUInt16LE(isV6 ? 10 : 2, 0);
  bytes.writeUInt16BE(port, 2);
  if (!isV6) bytes.set(ip.split(".").map(Number), 4);
  else {
    const [head = [], tail = []] = ip.split("::").map((part) => part.split(":").filter(Boolean));
    head.forEach((group, i) => bytes.writeUInt16BE(Number.parseInt(group, 16), 8 + 2 * i));
    tail.forEach((group, i) =>
      bytes.writeUInt16BE(Number.parseInt(group, 16), 24 - 2 * (tail.length - i)),
    );
  }
  return bytes;
}

function boundSocket(ip: string, port: number): number {
  const address = socketAddress(ip, port);
  const fd = libc().socket(address[0]!, SOCK_STREAM, 0);
  if (libc().bind(fd, ptr(address), address.length) !== 0)
    throw new Error(`failed to bind ${ip} port ${port}`);
  return fd;
}

export interface Attempt {
  netns: string;
  /** The source address, or undefined for the one that the kernel chooses. */
  from: string | undefined;
  ip: string;
  port: number;
}

function startConnecting({ from, ip, port }: Attempt): number {
  const address = socketAddress(ip, port);
  const fd = from ? boundSocket(from, 0) : libc().socket(address[0]!, SOCK_STREAM, 0);
  // A reset leaves nothing behind in conntrack or in TIME_WAIT.
  libc().setsockopt(fd, SOL_SOCKET, SO_LINGER, ptr(Int32Array.of(1, 0)), 8);
  libc().connect(fd, ptr(address), address.length);
  return fd;
}

function isConnected(fd: number): boolean {
  const request = Int32Array.of(fd, POLLOUT);
  libc().poll(ptr(request), 1n, 0);
  const error = new Int32Array(1);
  libc().getsockopt(fd, SOL_SOCKET, SO_ERROR, ptr(error), ptr(Int32Array.of(4)));
  return request[1]! >>> 16 === POLLOUT && error[0] === 0;
}

export interface HeldConnection {
  /** From the client to the server. */
  carriesData(): Promise<boolean>;
  /** Whether both ends get an error once they have sent something. */
  hasEnded(): Promise<boolean>;
}

export class Sockets implements Disposable {
  readonly #listeners: number[] = [];
  readonly #held: number[] = [];

  /** "::" is all addresses of both families. */
  listen(netns: string, ip: string, port: number): void {
    this.#listeners.push(this.#listen(netns, ip, port));
  }

  /** Returns whether each attempt connected. */
  async connect(attempts: readonly Attempt[]): Promise<boolean[]> {
    const fds = new Map<Attempt, number>();
    for (const [netns, group] of Map.groupBy(attempts, ({ netns }) => netns))
      inNamespace("net", netns, () => group.map((one) => fds.set(one, startConnecting(one))));
    await Bun.sleep(ANSWER_TIME);
    const results = attempts.map((attempt) => isConnected(fds.get(attempt)!));
    for (const fd of fds.values()) closeDescriptor(fd);
    for (const listener of this.#listeners)
      for (let fd = accept(listener); fd >= 0; fd = accept(listener)) closeDescriptor(fd);
    return results;
  }

  /** Opens a connection to a new listener. */
  async hold(attempt: Attempt, serverNetns: string): Promise<HeldConnection> {
    const listener = this.#listen(serverNetns, "::", attempt.port);
    const client = inNamespace("net", attempt.netns, () => startConnecting(attempt));
    await Bun.sleep(ANSWER_TIME);
    const server = accept(listener);
    this.#held.push(listener, client, server);
    const byte = new Uint8Array(1);
    const send = async (fd: number): Promise<boolean> => {
      const isSent = libc().send(fd, ptr(byte), 1, MSG_NOSIGNAL) === 1;
      await Bun.sleep(ANSWER_TIME);
      return isSent;
    };
    return {
      carriesData: async () => (await send(client)) && libc().recv(server, ptr(byte), 1, 0) === 1,
      async hasEnded() {
        await send(server);
        return !(await send(client)) && !(await send(server));
      },
    };
  }

  [Symbol.dispose](): void {
    for (const fd of [...this.#listeners, ...this.#held]) closeDescriptor(fd);
  }

  #listen(netns: string, ip: string, port: number): number {
    const fd = inNamespace("net", netns, () => boundSocket(ip, port));
    libc().listen(fd, 1024);
    return fd;
  }
}

const accept = (listener: number): number => libc().accept4(listener, null, null, SOCK_STREAM & ~1);
