// The runtime configuration for CNI plugins that declare a capability (CNI's CONVENTIONS.md), as
// containerd provides it.
import { toBytes } from "../../api/quantity.ts";
import type { PodSandboxConfig } from "../../rpc/gen/cri/runtime_pb.ts";

/**
 * A capability's value is computed only for a plugin that declares it, and is undefined if the pod
 * does not use it.
 */
export type Capabilities = Readonly<Record<string, () => unknown>>;

/** Upstream's bounds for a bandwidth limit, in bits per second. */
const [MIN_RATE, MAX_RATE] = [1e3, 1e15];
/** The burst size in bits. The annotations have no burst, but the bandwidth plugin requires one. */
const BURST = 2 ** 32 - 1;

function bandwidth(
  annotations: Readonly<Record<string, string>>,
): Record<string, number> | undefined {
  const limits = ["ingress", "egress"].flatMap((direction) => {
    const name = `kubernetes.io/${direction}-bandwidth`;
    const text = annotations[name];
    if (text === undefined) return [];
    const rate = toBytes(text);
    if (rate < MIN_RATE || rate > MAX_RATE)
      throw new Error(`invalid annotation ${name}: ${text} is not between 1k and 1P`);
    return [
      [`${direction}Rate`, rate],
      [`${direction}Burst`, BURST],
    ];
  });
  return limits.length > 0 ? Object.fromEntries(limits) : undefined;
}

export function capabilitiesOf({
  annotations,
  dnsConfig: dns,
  linux,
}: PodSandboxConfig): Capabilities {
  return {
    "io.kubernetes.cri.pod-annotations": () => annotations,
    bandwidth: () => bandwidth(annotations),
    dns: () => dns && { servers: dns.servers, searches: dns.searches, options: dns.options },
    cgroupPath: () => linux?.cgroupParent || undefined,
  };
}
