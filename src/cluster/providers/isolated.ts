// Every node has its own network, file system and processes, inside the cluster's namespaces. Root
// and ordinary users can both run such a cluster.
import { familyOf, joinHostPort, overlaps, parseNetwork } from "../../api/rules/ip.ts";
import { readJson } from "../../platform/files.ts";
import { allPids, parentPidOf } from "../../platform/process-table.ts";
import { type ChosenCidrs, chooseNetworks } from "../machine/choose-networks.ts";
import { cidrsUsedOnMachine } from "../machine/claims.ts";
import { FIRST_CONTROL_PLANE_INDEX } from "../machine/hosts/namespaces.ts";
import {
  type ForwardRequest,
  forwardsFile,
  PORT_MAPPINGS_HOLDER,
} from "../machine/namespaces/port-protocol.ts";
import { checkIPv6 } from "../model/dual-stack.ts";
import { firstNodeAddress } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import { isInClusterNamespaces } from "../model/user.ts";
import { checkNamespaces, namespaceAccess } from "./access.ts";
import { machineProvider } from "./machine.ts";
import type { CidrRequest, HostProvider } from "./provider.ts";

/**
 * The machine has no route to isolated nodes, so nothing conflicts with their CIDRs. The default
 * CIDRs still avoid its networks, so that pods can reach those.
 */
function chooseCidrs({ stored, spec, request }: CidrRequest): ChosenCidrs {
  const { podCidr, serviceCidr } = spec;
  if (stored) return { podCidr, serviceCidr, notes: [] };
  const fixed = {
    podCidr: request.podCidr && podCidr,
    serviceCidr: request.serviceCidr && serviceCidr,
  };
  const requested = Object.values(fixed).flatMap((cidr) => (cidr ? [parseNetwork(cidr)] : []));
  const avoided = cidrsUsedOnMachine(undefined).filter(
    (used) => !used.cluster && !requested.some((cidr) => overlaps(used.cidr, cidr)),
  );
  return chooseNetworks(fixed, avoided, familyOf(podCidr));
}

export const isolatedProvider: HostProvider = {
  access: namespaceAccess,
  refusals: {
    // The nodes' processes leave the service's cgroup, so the init system cannot supervise them.
    service:
      "{nodes.isolated}: such a cluster cannot be a system service: start it with 'kubun up --name NAME --detach'",
    join: "other machines cannot join a cluster with isolated nodes: create one without --isolate-nodes",
  },
  hasOwnNodes: true,
  hasControlPlaneProcess: true,

  allocateCidrs(request) {
    const chosen = chooseCidrs(request);
    checkIPv6(request.spec.ipv6 ?? {}, []);
    return chosen;
  },

  async prepare(context) {
    if (!isInClusterNamespaces())
      throw new Error(`only ${remedy("up")} can start a cluster with isolated nodes`);
    checkNamespaces(context.dir, context.cluster);
    const { prepareIsolatedNodes } = await import("../steps/isolated.ts");
    return prepareIsolatedNodes(context);
  },

  async hostOf(dir, cluster, index, file) {
    const { isolatedHost } = await import("../node/host.ts");
    return isolatedHost(dir, cluster, index, { address: file.ip, addressV6: file.ipV6 });
  },

  async stopPods(dir, cluster, homes, options) {
    const { stopPodsInNodes } = await import("../node/isolated-hosts.ts");
    await stopPodsInNodes(dir, cluster, homes, options);
  },

  async tearDown(dir, cluster, homes, options) {
    const { shutDownNodes } = await import("../node/isolated-hosts.ts");
    await shutDownNodes(dir, cluster, homes, options);
  },

  async execOn(cluster, index) {
    // The host of a control plane replica is only a network namespace.
    if (index >= FIRST_CONTROL_PLANE_INDEX) return machineProvider.execOn(cluster, index);
    const { enterNodeCommand } = await import("../node/node-init.ts");
    return {
      prefix: enterNodeCommand(cluster, index, { isUsers: true }),
      // In a node, the program is the child of a shell.
      programPid: (shell) => allPids().find((pid) => parentPidOf(pid) === shell) ?? shell,
    };
  },

  portsOf(cluster, host) {
    const address = host.index === 0 ? firstNodeAddress(cluster) : host.address;
    const requests = readJson<ForwardRequest[]>(forwardsFile(cluster.runDir));
    const { forwards = [] } = requests?.find(({ holder }) => holder === PORT_MAPPINGS_HOLDER) ?? {};
    return forwards
      .filter((forward) => "to" in forward)
      .filter(({ to }) => to.host === address)
      .map(
        ({ from, to, openPort }) =>
          `${joinHostPort(from.host, openPort!)}->${to.port}/${to.protocol ?? "TCP"}`,
      );
  },
};
