import type * as coreV1 from "../../api/gen/core/v1.ts";
import { formatPod } from "../../pod/title.ts";
import { type PodContext, recorder } from "./context.ts";
import { type DnsConfig, podDns, wantsClusterDns, withinDnsLimits } from "./dns.ts";

const NO_CLUSTER_DNS =
  'kubelet does not have ClusterDNS IP configured and cannot create Pod using "ClusterFirst" policy. Falling back to "Default" policy.';

/** Returns a pod's DNS settings, and records an Event for each part that it does not get. */
export function sandboxDns(ctx: PodContext, pod: coreV1.Pod): DnsConfig {
  const settings = ctx.dns();
  const record = recorder(ctx, pod);
  if (settings.clusterDns.length === 0 && wantsClusterDns(pod)) {
    const name = pod.spec.nodeName!;
    const node = { apiVersion: "v1", kind: "Node", name, uid: name };
    ctx.events.event(node, "Warning", "MissingClusterDNS", NO_CLUSTER_DNS);
    record("Warning", "MissingClusterDNS", `pod: "${formatPod(pod)}". ${NO_CLUSTER_DNS}`);
  }
  const { config, warnings } = withinDnsLimits(podDns(pod, settings));
  for (const warning of warnings) record("Warning", "DNSConfigForming", warning);
  return config;
}
