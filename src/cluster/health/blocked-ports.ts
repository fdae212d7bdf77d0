// The ports that the user has published, and that the machine's firewall drops by default.
import { withDefaults } from "../../api/options/settings.ts";
import { gatewayOptions } from "../../gateway/settings.ts";
import { portsOpenedByOldGuard } from "../../migrations/cluster/old-guard.ts";
import { findBlockedPorts, type PublishedPort } from "../../network/firewall/blocked-ports.ts";
import { Firewall } from "../../network/firewall/firewall.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { API_SERVER, INGRESS_CONTROLLER, isLoopback } from "../../network/model/ports.ts";
import { logger } from "../../platform/log.ts";
import { isLinux } from "../../platform/system.ts";
import { urlPort } from "../../platform/url-port.ts";
import { defaultRouteLink } from "../machine/address.ts";
import { BIND_LOCAL } from "../model/bind-address.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { readIngressPorts } from "../model/ingress-ports.ts";
import { machineFirewallTag } from "../model/node-layout.ts";
import { type Problem, problem } from "../model/problems.ts";
import { type ClusterSpec, isAddonEnabled } from "../model/spec.ts";
import { isInClusterNamespaces, isRoot } from "../model/user.ts";

/** A cluster that does not exist yet has only its spec. */
type Subject = ClusterSpec & Partial<ClusterFile>;

function ingressPorts(cluster: Subject): PublishedPort[] {
  if (cluster.runtime === "none" || !isAddonEnabled(cluster, "gateway")) return [];
  const settings = withDefaults(gatewayOptions, cluster);
  const { http = settings.ingressHttpPort, https = settings.ingressHttpsPort } = cluster.path
    ? readIngressPorts(cluster.path)
    : {};
  return settings.ingressAddress.flatMap((address) =>
    [http, https].map((port) => ({ owner: INGRESS_CONTROLLER, port, address })),
  );
}

function publishedPorts(cluster: Subject): PublishedPort[] {
  const { id, server, bindAddress = BIND_LOCAL, portMappings = [] } = cluster;
  const port = cluster.port || (server ? urlPort(server) : 0);
  const all: PublishedPort[] = [
    ...(bindAddress === BIND_LOCAL ? [] : [{ owner: API_SERVER, port, address: bindAddress }]),
    ...ingressPorts(cluster),
    ...portMappings.flatMap(({ hostPort = 0, listenAddress: address, protocol }) =>
      address && protocol !== "UDP" ? { owner: "the port mappings", port: hostPort, address } : [],
    ),
    // The ports of Gateways, and those in kube-proxy's arguments.
    ...(id ? new PortClaims(id).listeners().filter(({ access }) => access === "published") : []),
  ];
  return all.filter(({ port, address = "" }) => port > 0 && !isLoopback(address));
}

/**
 * Empty unless this process can read the machine's firewall.
 * @param ports replace the cluster's published ports
 */
export async function blockedPortProblems(
  cluster: Subject,
  ports?: readonly PublishedPort[],
): Promise<Problem[]> {
  if (!isLinux || !isRoot() || isInClusterNamespaces()) return [];
  const { id = "", runDir } = cluster;
  const published = ports ?? publishedPorts(cluster);
  const opened = runDir && !ports ? portsOpenedByOldGuard(id, runDir) : [];
  if (published.length + opened.length === 0) return [];
  const filters = await new Firewall(machineFirewallTag(id))
    .inputFilters(defaultRouteLink("IPv4"))
    .catch((err: unknown) => {
      logger("firewall").warn("Failed to read the machine's firewall", { err });
      return [];
    });
  return findBlockedPorts({ filters, published, opened }).map(
    ({ code, subject, firewall, remedy }) =>
      problem(code, `${subject} in this machine's firewall (${firewall})`, remedy),
  );
}
