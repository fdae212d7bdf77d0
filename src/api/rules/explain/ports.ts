// Compares the ports on which a pod listens with one that is asked for.
import type * as core from "../../gen/core/v1.ts";
import type { ListeningSocket } from "../listening-sockets.ts";
import type { Fact } from "./explanation.ts";
import type { Snapshot } from "./observations.ts";

export interface AskedPort {
  readonly port: number;
  readonly protocol: string;
  /** The pod's address to which the connection goes. */
  readonly address: string;
}

export const isOpen = (sockets: readonly ListeningSocket[], asked: AskedPort): boolean =>
  sockets.some(
    ({ protocol, port, address }) =>
      protocol === asked.protocol &&
      port === asked.port &&
      [asked.address, "::", asked.address.includes(":") ? "" : "0.0.0.0"].includes(address),
  );

/** Such as "listens only on 3000", for a port that is not open. */
export function describeSockets(
  pod: core.Pod,
  sockets: readonly ListeningSocket[],
  asked: AskedPort,
): string {
  const same = sockets.filter(({ protocol }) => protocol === asked.protocol);
  const bound = same.find(({ port }) => port === asked.port)?.address;
  if (bound)
    return `listens there only on ${bound}: make it listen on ${bound === "0.0.0.0" ? "::" : "0.0.0.0"}`;
  // The other sockets are those of the whole machine.
  if (pod.spec.hostNetwork) return "does not listen there";
  const ports = [...new Set(same.map(({ port }) => port))].sort((a, b) => a - b);
  return ports.length > 0 ? `listens only on ${ports.join(", ")}` : "listens on no port";
}

/** Only its ports say why a pod has refused a connection, so it matters if they are unknown. */
export function withUnreadPorts(
  { sockets }: Snapshot,
  pod: core.Pod | undefined,
  facts: readonly Fact[],
): Fact[] {
  const isUnread = sockets && pod && !sockets[pod.metadata.uid!];
  const text = "The ports on which the pod listens could not be read";
  return isUnread && facts.some(({ report }) => report?.includes("connection refused"))
    ? [...facts, { reason: "PortsUnknown", text }]
    : [...facts];
}
