// Assigns a Service's node ports in a bitmap
// (k8s.io/kubernetes/pkg/registry/core/service/storage/alloc.go). No I/O.
import type * as core from "../../api/gen/core/v1.ts";
import { AllocationError, checkPort, pickFreePort } from "./allocator.ts";
import type { PortBitmap } from "./port-bitmap.ts";

type Spec = core.ServiceSpec;

export const needsNodePorts = (spec: Spec): boolean =>
  spec.type === "NodePort" ||
  (spec.type === "LoadBalancer" && spec.allocateLoadBalancerNodePorts !== false);
export const needsHealthCheckNodePort = (spec: Spec): boolean =>
  spec.type === "LoadBalancer" && spec.externalTrafficPolicy === "Local";

/** A Service's node ports. Several protocols may share one. */
export function nodePortsOf(spec: Spec | undefined): Set<number> {
  const ports = (spec?.ports ?? []).map((p) => p.nodePort ?? 0);
  return new Set([...ports, spec?.healthCheckNodePort ?? 0].filter((n) => n !== 0));
}

/** A requested port is unavailable. */
export class PortUnavailableError extends AllocationError {
  readonly field: string;
  readonly port: number;
  constructor(field: string, port: number, why: string) {
    super(why);
    this.field = field;
    this.port = port;
  }
}

export interface AllocatedNodePorts {
  /** The node port of each Service port, if any. */
  ports: (number | undefined)[];
  healthCheckNodePort: number | undefined;
}

/** Whether any port has to be allocated. */
export function hasUnallocatedPorts(spec: Spec, before: Spec | undefined): boolean {
  const ownedPorts = nodePortsOf(before);
  const hasUnallocated = (spec.ports ?? []).some((p) =>
    p.nodePort ? !ownedPorts.has(p.nodePort) : needsNodePorts(spec),
  );
  return (
    hasUnallocated ||
    (needsHealthCheckNodePort(spec) && !ownedPorts.has(spec.healthCheckNodePort ?? 0))
  );
}

/**
 * Allocates the ports that a Service lacks. After an AllocationError, the bitmap must be discarded.
 */
export function allocateNodePorts(
  spec: Spec,
  before: Spec | undefined,
  allocated: PortBitmap,
  random?: () => number,
): AllocatedNodePorts {
  const ownedPorts = nodePortsOf(before);
  const servicePorts = spec.ports ?? [];
  const ports = servicePorts.map((p) => p.nodePort || undefined);
  const allocateRequested = (field: string, port: number) => {
    // A Service may reuse a node port that it already owns, for example for both TCP and UDP.
    if (ownedPorts.has(port)) return;
    try {
      checkPort(allocated.range, port);
      if (allocated.has(port)) throw new AllocationError("provided port is already allocated");
    } catch (error) {
      throw error instanceof AllocationError
        ? new PortUnavailableError(field, port, error.message)
        : error;
    }
    allocated.set(port);
    ownedPorts.add(port);
  };
  const allocateFree = () => {
    const port = pickFreePort(
      allocated.range,
      (n) => allocated.has(n) || ownedPorts.has(n),
      random,
    );
    allocated.set(port);
    ownedPorts.add(port);
    return port;
  };
  // Allocate requested ports first, so that random allocation cannot take them.
  for (const [i, port] of ports.entries())
    if (port) allocateRequested(`spec.ports[${i}].nodePort`, port);
  const { healthCheckNodePort: healthPort } = spec;
  if (needsHealthCheckNodePort(spec) && healthPort) {
    const field = "spec.healthCheckNodePort";
    // kube-proxy answers health checks itself, so no traffic can share their port.
    if (ports.includes(healthPort))
      throw new PortUnavailableError(field, healthPort, "provided port is already allocated");
    allocateRequested(field, healthPort);
  }
  if (needsNodePorts(spec))
    for (const [i, p] of servicePorts.entries()) {
      // TCP and UDP on the same port, as for DNS, share a node port. As upstream, only in a new Service.
      const sharedPort = ports.find(
        (port, k) => k !== i && port !== undefined && sharesNumber(servicePorts[k]!, p),
      );
      ports[i] ??= (before ? undefined : sharedPort) ?? allocateFree();
    }
  return {
    ports,
    healthCheckNodePort: needsHealthCheckNodePort(spec)
      ? spec.healthCheckNodePort || allocateFree()
      : undefined,
  };
}

const sharesNumber = (a: core.ServicePort, b: core.ServicePort): boolean =>
  a.port === b.port && (a.protocol ?? "TCP") !== (b.protocol ?? "TCP");
