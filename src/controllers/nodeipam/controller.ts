// Allocates each node's spec.podCIDR and spec.podCIDRs from the cluster CIDR.
import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { formatNetwork, parseNetwork } from "../../api/rules/ip.ts";
import { isNotFound } from "../../api/status.ts";
import { referenceTo } from "../../client/events.ts";
import { keyOf, nodes } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { patch } from "../framework/write.ts";
import { CidrSet } from "./cidr-set.ts";

/** The writes that must fail in a row for an Event. */
const ATTEMPTS = 3;

const defaultSize = { IPv4: 24, IPv6: 64 };

function createSets(settings: ManagerSettings): CidrSet[] {
  const ranges = settings.clusterCidr.split(",").map((text) => parseNetwork(text.trim()));
  const sizes = { IPv4: settings.nodeCidrMaskSizeIpv4, IPv6: settings.nodeCidrMaskSizeIpv6 };
  const sets = ranges.map((range) => {
    // One mask size cannot suit both IP families, so in a dual-stack cluster --node-cidr-mask-size
    // applies only to IPv4.
    const common = range.family === "IPv4" || ranges.length === 1 ? settings.nodeCidrMaskSize : 0;
    const fallback = Math.max(defaultSize[range.family], range.prefix);
    return new CidrSet(range, sizes[range.family] || common || fallback);
  });
  const services = settings.serviceClusterIpRange.split(",").filter((text) => text !== "");
  for (const text of services) for (const set of sets) set.occupy(parseNetwork(text.trim()));
  return sets;
}

export function nodeIpamController(ctx: ControllerContext, settings: ManagerSettings): Controller {
  const sets = createSets(settings);
  const sink = ctx.events("cidrAllocator");
  const all = ctx.informers.for(nodes);
  /** The CIDRs that each node has, or may have after a write that is not in the cache yet. */
  const cidrsByNode = new Map<string, readonly string[]>();

  function assign(name: string, cidrs: readonly string[]): void {
    for (const set of sets) {
      for (const text of cidrsByNode.get(name) ?? []) set.release(parseNetwork(text));
      for (const text of cidrs) set.occupy(parseNetwork(text));
    }
    if (cidrs.length > 0) cidrsByNode.set(name, cidrs);
    else cidrsByNode.delete(name);
  }

  function report(node: coreV1.Node, reason: string): void {
    const message = `Node ${node.metadata.name} status is now: ${reason}`;
    sink.event(referenceTo(node, nodes), "Normal", reason, message);
  }

  function allocate(node: coreV1.Node): string[] {
    const subnets = sets.flatMap((set) => set.nextFree() ?? []);
    if (subnets.length === sets.length) return subnets.map(formatNetwork);
    report(node, "CIDRNotAvailable");
    throw new Error(`no pod CIDR is left in ${settings.clusterCidr} for node ${keyOf(node)}`);
  }

  async function reconcile(name: string): Promise<void> {
    const node = all.lister.get(name);
    if (!node || node.metadata.deletionTimestamp || cidrsOf(node).length > 0) return;
    const cidrs = cidrsByNode.get(name) ?? allocate(node);
    assign(name, cidrs);
    // A new node of this name must not get them, because the old one's deletion releases them.
    const metadata = { uid: node.metadata.uid };
    const spec = { podCIDR: cidrs[0], podCIDRs: cidrs };
    for (let attempt = 1; ; attempt++)
      try {
        await execute(ctx.transport, sink, patch(nodes, node, "merge", { metadata, spec }));
        return;
      } catch (error) {
        if (isNotFound(error)) return;
        if (attempt < ATTEMPTS) continue;
        report(node, "CIDRAssignmentFailed");
        throw error;
      }
  }

  const queue = new WorkQueue("node_ipam", reconcile, queueOptions(ctx, 1));
  const onNode = (node: coreV1.Node): void => {
    const cidrs = cidrsOf(node);
    if (cidrs.length === 0) queue.add(keyOf(node));
    else if (!deepEqual(cidrs, cidrsByNode.get(keyOf(node)))) assign(keyOf(node), cidrs);
  };
  all.on({
    add: onNode,
    update: (_, node) => onNode(node),
    delete: (node) => assign(keyOf(node), []),
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}

function cidrsOf(node: coreV1.Node): string[] {
  const { podCIDR, podCIDRs } = node.spec ?? {};
  return podCIDRs?.length ? [...podCIDRs] : podCIDR ? [podCIDR] : [];
}
