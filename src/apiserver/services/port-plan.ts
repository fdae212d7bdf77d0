// Assigns a Service's node ports in a bitmap (k8s.io/kubernetes/pkg/registry/core/service/storage/alloc.go). No I/O.
import type * as core from "../../api/gen/core/v1.ts";
import { AllocationError, checkPort, freePort } from "./allocator.ts";
import type { PortBitmap } from "./port-bitmap.ts";

type Spec = core.ServiceSpec;

export const wantsPorts = (spec: Spec): boolean =>
  spec.type === "NodePort" || (spec.type === "LoadBalancer" && spec.allocateLoadBalancerNodePorts !== false);
export const wantsHealthPort = (spec: Spec): boolean => spec.type === "LoadBalancer" && spec.externalTrafficPolicy === "Local";

/** A Service's node ports. Several protocols may share one. */
export function nodePortsOf(spec: Spec | undefined): Set<number> {
  const ports = (spec?.ports ?? []).map((p) => p.nodePort ?? 0);
  return new Set([...ports, spec?.healthCheckNodePort ?? 0].filter((n) => n !== 0));
}

/** A requested port is unavailable. */
export class PortRefused extends AllocationError {
  readonly field: string;
  readonly port: number;
  constructor(field: string, port: number, why: string) {
    super(why);
    this.field = field;
    this.port = port;
  }
}

export interface PortPlan {
  /** The node port of each Service port, if any. */
  ports: (number | undefined)[];
  health: number | undefined;
}

/** Whether any port has to be allocated. */
export function needsPlan(spec: Spec, before: Spec | undefined): boolean {
  const ownedPorts = nodePortsOf(before);
  const hasUnallocated = (spec.ports ?? []).some((p) => (p.nodePort ? !ownedPorts.has(p.nodePort) : wantsPorts(spec)));
  return hasUnallocated || (wantsHealthPort(spec) && !ownedPorts.has(spec.healthCheckNodePort ?? 0));
}

/** Allocates the ports that a Service lacks. After an AllocationError, the bitmap must be discarded. */
export function planPorts(spec: Spec, before: Spec | undefined, taken: PortBitmap, random?: () => number): PortPlan {
  const ownedPorts = nodePortsOf(before);
  const servicePorts = spec.ports ?? [];
  const ports = servicePorts.map((p) => p.nodePort || undefined);
  const allocateRequested = (field: string, port: number) => {
    // A Service may reuse a node port that it already owns, for example for both TCP and UDP.
    if (ownedPorts.has(port)) return;
    try {
      checkPort(taken.range, port);
      if (taken.has(port)) throw new AllocationError("provided port is already allocated");
    } catch (error) {
      throw error instanceof AllocationError ? new PortRefused(field, port, error.message) : error;
    }
    taken.set(port);
    ownedPorts.add(port);
  };
  const allocateFree = () => {
    const port = freePort(taken.range, (n) => taken.has(n) || ownedPorts.has(n), random);
    taken.set(port);
    ownedPorts.add(port);
    return port;
  };
  // Allocate requested ports first, so that random allocation cannot take them.
  for (const [i, port] of ports.entries()) if (port) allocateRequested(`spec.ports[${i}].nodePort`, port);
  if (wantsHealthPort(spec) && spec.healthCheckNodePort) allocateRequested("spec.healthCheckNodePort", spec.healthCheckNodePort);
  if (wantsPorts(spec))
    for (const [i, p] of servicePorts.entries()) {
      // TCP and UDP on the same port, as for DNS, share a node port.
      const sharedPort = ports.find((port, k) => k !== i && port !== undefined && sharesNumber(servicePorts[k]!, p));
      ports[i] ??= sharedPort ?? allocateFree();
    }
  return { ports, health: wantsHealthPort(spec) ? spec.healthCheckNodePort || allocateFree() : undefined };
}

const sharesNumber = (a: core.ServicePort, b: core.ServicePort): boolean =>
  a.port === b.port && (a.protocol ?? "TCP") !== (b.protocol ?? "TCP");
