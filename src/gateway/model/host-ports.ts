// Chooses the host ports that the gateway listens on.
import type * as core from "../../api/gen/core/v1.ts";
import { runtime } from "../../platform/runtime/runtime.ts";

export type Scheme = "http" | "https";

export const standardPorts: Readonly<Record<Scheme, number>> = { http: 80, https: 443 };

/** Whether a frontend is also served on the machine's own ports. */
export const isOnLocalhost = ({ port, tls }: { port: number; tls: boolean }): boolean =>
  port === standardPorts[tls ? "https" : "http"];

const firstFallback: Readonly<Record<Scheme, number>> = { http: 8880, https: 8843 };
const FALLBACKS = 32;

/**
 * Returns a pod's TCP hostPorts. A hostPort is a NAT rule, not a socket, so binding the port would
 * not reveal the conflict.
 */
export function hostPortsOf({ spec, status }: core.Pod): number[] {
  if (status?.phase === "Succeeded" || status?.phase === "Failed") return [];
  const ports = [...spec.containers, ...(spec.initContainers ?? [])].flatMap(
    (container) => container.ports ?? [],
  );
  return ports.flatMap(({ hostPort, protocol = "TCP" }) =>
    hostPort && protocol === "TCP" ? [hostPort] : [],
  );
}

/**
 * The ports to try in order; none if `preferred` is 0.
 * @param held the ports that are refused to pods that do not have them yet
 */
export function candidatePorts(
  scheme: Scheme,
  preferred: number,
  pods: readonly core.Pod[],
  held: readonly number[] = [],
): number[] {
  if (preferred === 0) return [];
  const reserved = new Set(
    pods.flatMap((pod) => {
      const wasFirst = pod.status?.podIP && !pod.spec.hostNetwork;
      return hostPortsOf(pod).filter((port) => wasFirst || !held.includes(port));
    }),
  );
  const fallbacks = Array.from({ length: FALLBACKS }, (_, i) => firstFallback[scheme] + i);
  return [...new Set([preferred, ...fallbacks])].filter((port) => !reserved.has(port));
}

/** Whether a bind error means that another port is worth trying. */
export const isPortUnavailable = (error: unknown): boolean =>
  ["EADDRINUSE", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "");

/** Binds and releases a port; returns the system's error, if any. */
export async function tryBind(host: string, port: number): Promise<unknown> {
  try {
    runtime.listen({ host, port }, { data() {} }).stop(true);
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Drops ::1 on a machine without IPv6. */
export async function usableAddresses(addresses: readonly string[]): Promise<readonly string[]> {
  return addresses.includes("::1") && (await tryBind("::1", 0))
    ? addresses.filter((address) => address !== "::1")
    : addresses;
}

/** Returns the URL that `kubun status` shows, such as "http://NAME.localhost:8880". */
export function urlOf(scheme: Scheme, addresses: readonly string[], port: number): string {
  const [first = ""] = addresses;
  const isLocal = addresses.some((address) =>
    ["127.0.0.1", "::1", "0.0.0.0", "::"].includes(address),
  );
  const host = isLocal ? "NAME.localhost" : first.includes(":") ? `[${first}]` : first;
  return `${scheme}://${host}${port === standardPorts[scheme] ? "" : `:${port}`}`;
}
