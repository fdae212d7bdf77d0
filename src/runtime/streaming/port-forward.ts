// Connections to ports of a pod's loopback, from inside its network namespace.
import net from "node:net";
import { streamOf } from "../../platform/ffi.ts";
import { connectLoopback } from "../../platform/linux/netns.ts";
import type { acceptPortForward, ByteStream, Upgrade } from "../../rpc/remotecommand/mod.ts";

/**
 * How long a half-closed connection stays open while the client sends nothing, as in containerd.
 */
const HALF_CLOSED_MS = 1000;

export interface PortForwardRequest {
  /** The pod's pinned network namespace; the host's if absent. */
  netns?: string;
  ports: readonly number[];
}

export async function servePortForward(
  upgrade: Upgrade,
  request: PortForwardRequest,
  accept: typeof acceptPortForward,
): Promise<void> {
  await accept(upgrade, (port, stream) => forward(request.netns, port, stream));
}

/** Connects to localhost as a program in the pod would: IPv4 first, then IPv6. */
async function dial(netns: string | undefined, port: number): Promise<net.Socket> {
  const failures: string[] = [];
  for (const family of [4, 6] as const) {
    try {
      return netns === undefined
        ? await dialHost(family, port)
        : await dialPod(netns, family, port);
    } catch (error) {
      failures.push(`IPv${family}: ${dialFailure(family, port, error as NodeJS.ErrnoException)}`);
    }
  }
  throw new Error(
    `failed to connect to localhost:${port} inside namespace ${JSON.stringify(netns ?? "host")}, ${failures.join(" ")}`,
  );
}

/** Formats a connection error like Go's net package, because clients match on that text. */
function dialFailure(
  family: 4 | 6,
  port: number,
  { code = "", message }: NodeJS.ErrnoException,
): string {
  const reasons: Readonly<Record<string, string>> = {
    ECONNREFUSED: "connect: connection refused",
    ENETUNREACH: "connect: network is unreachable",
    EHOSTUNREACH: "connect: no route to host",
    EADDRNOTAVAIL: "connect: cannot assign requested address",
    ETIMEDOUT: "i/o timeout",
    // The connection was still in progress at the deadline.
    EALREADY: "i/o timeout",
  };
  return `dial tcp${family} ${family === 4 ? "127.0.0.1" : "[::1]"}:${port}: ${reasons[code] ?? message}`;
}

async function dialPod(netns: string, family: 4 | 6, port: number): Promise<net.Socket> {
  const fd = await connectLoopback(netns, family, port);
  return streamOf(fd, { allowHalfOpen: true });
}

function dialHost(family: 4 | 6, port: number): Promise<net.Socket> {
  const socket = net.connect({
    host: family === 4 ? "127.0.0.1" : "::1",
    port,
    allowHalfOpen: true,
  });
  return new Promise((resolve, reject) => {
    socket.once("connect", () => resolve(socket));
    socket.once("error", reject);
  });
}

async function forward(netns: string | undefined, port: number, stream: ByteStream): Promise<void> {
  const socket = await dial(netns, port);
  socket.setNoDelay(true);
  const ended = Promise.withResolvers<void>();
  socket.on("close", () => ended.resolve());
  socket.on("error", () => stream.reset());
  let halfClosed: Timer | undefined;
  void (async () => {
    try {
      for await (const chunk of stream.readable) {
        halfClosed?.refresh();
        if (!socket.write(chunk)) {
          await Promise.race([
            new Promise<void>((resolve) => socket.once("drain", () => resolve())),
            ended.promise,
          ]);
        }
      }
      socket.end();
    } catch {
      // The client has disconnected, so close its connections too.
      socket.destroy();
    }
  })();
  socket.on("data", (chunk: Buffer) => {
    const wait = stream.write(chunk);
    if (wait === undefined) return;
    socket.pause();
    void wait.then(() => socket.resume());
  });
  socket.on("end", () => {
    stream.end();
    // Avoid a deadlock: a client may keep its side open until the error stream ends, which happens
    // only when this function returns.
    halfClosed = setTimeout(
      () => (socket.writableNeedDrain ? halfClosed?.refresh() : socket.end()),
      HALF_CLOSED_MS,
    );
  });
  await ended.promise;
  clearTimeout(halfClosed);
}
