// Loop detection, which applies regardless of filters (RFC 4271 section 9.1.2, RFC 4456 section 8).
import { type Attributes, countAsInPath } from "../model/attributes.ts";
import type { LocalRouter } from "./export.ts";

export interface Sender {
  internal: boolean;
  /** How often the local AS may appear in the AS_PATH. */
  allowedLocalAs: number;
}

/** Returns the reason for rejecting a route, if any. */
export function rejectionReason(
  { asPath, originatorId, clusterList, nextHop }: Attributes,
  from: Sender,
  self: LocalRouter,
): string | undefined {
  if (countAsInPath(asPath, self.as) > from.allowedLocalAs)
    return "its AS path contains the local AS";
  if (originatorId === self.identifier) return "its originator ID is this router";
  if (clusterList?.includes(self.clusterId))
    return "its cluster list contains the local cluster ID";
  if (
    self.addresses.some(
      (local) => local && Buffer.compare(local, nextHop.subarray(0, local.length)) === 0,
    )
  )
    return "its next hop is this host";
  // The first AS need not be the peer's, because route servers omit their own.
  if (!from.internal && asPath.length === 0) return "its AS path is empty";
  return undefined;
}
