// What `kubun run` tells the user and the command about their cluster.

import type { StartedCluster } from "../../../cluster/lifecycle/temporary/protocol.ts";
import type { Endpoints } from "../../../cluster/model/endpoints.ts";
import type { ClusterSpec } from "../../../cluster/model/spec.ts";
import { standardPorts } from "../../../gateway/model/host-ports.ts";
import { FIRST_REGISTRY_PORT } from "../../../registry/settings.ts";

/** A variable without a value is removed, so that none of an outer `kubun run` is inherited. */
export const variablesOf = (
  { kubeconfig, dataDir }: StartedCluster,
  { ingress, registry }: Endpoints,
): Record<string, string | undefined> => ({
  KUBECONFIG: kubeconfig,
  KUBUN_CLUSTER: dataDir,
  KUBUN_INGRESS_URL: ingress?.url,
  KUBUN_INGRESS_PORT: ingress?.httpPort?.toString(),
  KUBUN_INGRESS_HTTPS_PORT: ingress?.httpsPort?.toString(),
  KUBUN_REGISTRY: registry,
});

/** One line for each way in which the cluster is not where, or what, a test may assume. */
export function departuresOf(spec: ClusterSpec, { ingress, registry }: Endpoints): string[] {
  if (spec.runtime === "none")
    return spec.simulatedNodes ? ["its nodes are simulated, so no container runs"] : [];
  const { ingressHttpPort = standardPorts.http, ingressHttpsPort = standardPorts.https } = spec;
  const ports = [
    ["HTTP", ingressHttpPort, ingress?.httpPort, "KUBUN_INGRESS_PORT"],
    ["HTTPS", ingressHttpsPort, ingress?.httpsPort, "KUBUN_INGRESS_HTTPS_PORT"],
  ] as const;
  const lines = ports.flatMap(([scheme, wanted, port, variable]) => {
    if (!wanted || port === wanted) return [];
    return port
      ? `its Ingresses serve ${scheme} on port ${port} ($${variable}), not on ${wanted}`
      : `its Ingresses do not serve ${scheme} on this machine's port ${wanted}`;
  });
  const wantedRegistry = `localhost:${spec.registryPort || FIRST_REGISTRY_PORT}`;
  if (registry && registry !== wantedRegistry)
    lines.push(`its registry is ${registry} ($KUBUN_REGISTRY), not ${wantedRegistry}`);
  return lines;
}
