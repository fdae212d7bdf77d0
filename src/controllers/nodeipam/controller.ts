// Allocates each node's spec.podCIDR and spec.podCIDRs from the cluster CIDR.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { formatNetwork, parseNetwork } from "../../api/rules/ip.ts";
import { isNotFound } from "../../api/status.ts";
import { keyOf, nodes } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { event, patch } from "../framework/write.ts";
import { CidrSet } from "./cidr-set.ts";

const defaultSize = { IPv4: 24, IPv6: 64 };

export function nodeIpamController(ctx: ControllerContext, settings: ManagerSettings): Controller {
  const ranges = settings.clusterCidr.split(",").map((text) => parseNetwork(text.trim()));
  const sets = ranges.map((range) => {
    // One mask size cannot suit both IP families, so in a dual-stack cluster --node-cidr-mask-size
    // applies only to IPv4.
    const size = range.family === "IPv4" || ranges.length === 1 ? settings.nodeCidrMaskSize : 0;
    return new CidrSet(range, size || Math.max(defaultSize[range.family], range.prefix));
  });
  const services = settings.serviceClusterIpRange.split(",").filter((text) => text !== "");
  for (const text of services) for (const set of sets) set.occupy(parseNetwork(text.trim()));

  const sink = ctx.events("cidrAllocator");
  const all = ctx.informers.for(nodes).addIndex("podCIDR", cidrsOf);
  /** Each node's CIDRs, to release when the node is deleted. */
  const cidrsByNode = new Map<string, string[]>();

  const occupyCidrs = (node: coreV1.Node) => {
    const cidrs = cidrsOf(node);
    if (cidrs.length === 0) return;
    cidrsByNode.set(node.metadata.name ?? "", cidrs);
    for (const text of cidrs) for (const set of sets) set.occupy(parseNetwork(text));
  };
  const release = (name: string) => {
    const cidrs = cidrsByNode.get(name) ?? [];
    cidrsByNode.delete(name);
    for (const text of cidrs) {
      // Two Nodes can register with the same CIDR, so release it only if no other Node has it.
      if (all.lister.byIndex("podCIDR", text).length === 0)
        for (const set of sets) set.release(parseNetwork(text));
    }
  };

  const queue = new WorkQueue(
    "node_ipam",
    async (name) => {
      const node = all.lister.get(name);
      if (!node || cidrsOf(node).length > 0) return;
      let cidrs = cidrsByNode.get(name);
      if (!cidrs) {
        const subnets = sets.map((set) => set.allocate());
        if (subnets.includes(undefined)) {
          subnets.forEach((subnet, i) => {
            if (subnet) sets[i]!.release(subnet);
          });
          await execute(
            ctx.transport,
            sink,
            event(
              nodes,
              node,
              "Normal",
              "CIDRNotAvailable",
              `Node ${name} status is now: CIDRNotAvailable`,
            ),
          );
          throw new Error(`no pod CIDR is left in ${settings.clusterCidr} for node ${name}`);
        }
        cidrs = subnets.map((subnet) => formatNetwork(subnet!));
        cidrsByNode.set(name, cidrs);
      }
      try {
        await execute(
          ctx.transport,
          sink,
          patch(nodes, node, "strategic", { spec: { podCIDR: cidrs[0], podCIDRs: cidrs } }),
        );
      } catch (error) {
        if (!isNotFound(error)) throw error;
        release(name);
      }
    },
    queueOptions(ctx, 1),
  );
  all.on({
    add: (node) => {
      occupyCidrs(node);
      queue.add(keyOf(node));
    },
    update: (_, node) => {
      if (cidrsOf(node).length === 0) queue.add(keyOf(node));
      else if (!cidrsByNode.has(node.metadata.name ?? "")) occupyCidrs(node);
    },
    delete: (node) => release(node.metadata.name ?? ""),
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}

function cidrsOf(node: coreV1.Node): string[] {
  const { podCIDR, podCIDRs } = node.spec ?? {};
  return podCIDRs?.length ? [...podCIDRs] : podCIDR ? [podCIDR] : [];
}
