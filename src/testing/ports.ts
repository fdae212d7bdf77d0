// Allocates ports for programs that cannot pick their own.
import { readFileSync } from "node:fs";

/** Above common default ports, and below the NodePort range. */
const FIRST = 11_000;
const END = 30_000;

/** The start of the ephemeral range, which other tests' connections may use at any time. */
function firstEphemeral(): number {
  try {
    return Number(readFileSync("/proc/sys/net/ipv4/ip_local_port_range", "utf8").split(/\s+/)[0]);
  } catch {
    // Other kernels use IANA's dynamic range.
    return 49_152;
  }
}

const allocated = new Set<number>();

/** Each claim costs a descriptor, so only the latest are kept. */
const MAX_CLAIMS = 200;
const claims: Bun.UnixSocketListener<undefined>[] = [];

/**
 * Keeps other test processes from choosing the port while nothing listens on it. Like a port, an
 * abstract socket belongs to the network namespace, and ends with its process.
 *
 * @throws if another process has claimed the port
 */
function claim(port: number): void {
  if (process.platform !== "linux") return;
  const listener = Bun.listen({ unix: `\0kubun-test-port-${port}`, socket: { data() {} } });
  listener.unref();
  if (claims.push(listener) > MAX_CLAIMS) claims.shift()!.stop(true);
}

/** Returns unused, non-ephemeral ports that no test process has recently been given. */
export function freePorts(count: number): number[] {
  const end = Math.min(END, firstEphemeral());
  if (end - FIRST < 1000)
    throw new Error(
      `the kernel gives out ports from ${end} on, so none are left for tests (ip_local_port_range)`,
    );
  if (allocated.size > (end - FIRST) / 2) allocated.clear();
  const ports: number[] = [];
  for (let attempt = 0; ports.length < count; attempt++) {
    const port = FIRST + Math.floor(Math.random() * (end - FIRST));
    if (allocated.has(port)) continue;
    try {
      claim(port);
      Bun.listen({ hostname: "0.0.0.0", port, socket: { data() {} } }).stop(true);
      ports.push(port);
      allocated.add(port);
    } catch (error) {
      if (attempt > 1000) throw error;
    }
  }
  return ports;
}

export const freePort = (): number => freePorts(1)[0]!;
