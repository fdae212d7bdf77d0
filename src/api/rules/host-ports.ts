// The host ports that pods use, and conflicts between them (the NodePorts plugin of
// k8s.io/kubernetes/pkg/scheduler).
import type * as coreV1 from "../gen/core/v1.ts";
import { longRunningContainers } from "./pods.ts";

export interface HostPort {
  readonly ip: string;
  readonly protocol: string;
  readonly port: number;
}

/** As upstream, "::" is not a wildcard. */
const WILDCARD_IP = "0.0.0.0";

/** With `hostNetwork`, defaulting has already set hostPort on each port. */
export const hostPorts = (spec: coreV1.PodSpec): HostPort[] =>
  longRunningContainers(spec)
    .flatMap((c) => c.ports ?? [])
    .flatMap((p) =>
      p.hostPort
        ? [{ ip: p.hostIP || WILDCARD_IP, protocol: p.protocol || "TCP", port: p.hostPort }]
        : [],
    );

export const portsConflict = (a: HostPort, b: HostPort): boolean =>
  a.port === b.port &&
  a.protocol === b.protocol &&
  (a.ip === b.ip || a.ip === WILDCARD_IP || b.ip === WILDCARD_IP);
