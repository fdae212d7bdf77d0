// Keeps the model's fuse in the kernel.
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { IpRoute } from "../iproute.ts";
import type { FusePolicy } from "../model/fuse.ts";
import { FUSE_MASK } from "../model/rules.ts";

const UNMARKED = `mark 0 mask ${FUSE_MASK}`;

/**
 * A policy's priority also names its owner. The lowest number applies, so these yield to every IPsec
 * tunnel, and the machine's come before the clusters'.
 * @param clusterId undefined for the machine's policies
 */
function priorityOf(action: FusePolicy["action"], clusterId: string | undefined): number {
  const band = (clusterId ? 0xf2 : 0xf0) + (action === "block" ? 1 : 0);
  return band * 2 ** 24 + Number.parseInt(clusterId?.slice(-6) ?? "0", 16);
}

export const setPolicy = ({ selector, action }: FusePolicy, clusterId?: string): string =>
  `xfrm policy update ${selector} ${UNMARKED} action ${action} priority ${priorityOf(action, clusterId)}`;

/** Whether the kernel has the policies (CONFIG_XFRM_USER). */
export async function canHaveFuse(): Promise<boolean> {
  const results = await new IpRoute().apply("ip", ["xfrm policy count"]).catch(() => []);
  return results.length > 0 && results[0]!.failed === undefined;
}

/** Removes the policies of a cluster, or the machine's. It needs no record of them. */
export function removeFuse(clusterId?: string): void {
  const ip = which("ip");
  for (const action of ip ? (["block", "allow"] as const) : [])
    runSync([ip!, "xfrm", "policy", "deleteall", "priority", `${priorityOf(action, clusterId)}`]);
}
