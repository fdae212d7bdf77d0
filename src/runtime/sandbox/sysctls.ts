// Computes a sandbox's sysctls: containerd 2's defaults, overridden by the sysctls that the pod
// requests.

import type { IdRange } from "../../platform/linux/user-namespace.ts";
import { dottedSysctl } from "../../platform/sysctl-name.ts";

const PING_GROUPS = "net.ipv4.ping_group_range";
const MAX_GID = 2 ** 31 - 1;

export interface SysctlContext {
  hasOwnNetwork: boolean;
  /** The pod's user namespace. */
  users: IdRange | undefined;
  /**
   * Whether the runtime itself runs in a user namespace, where the kernel refuses a range with
   * unmapped groups.
   */
  isNested: boolean;
}

/**
 * Translates the pod's GIDs to host GIDs, because the kernel interprets them in the user namespace
 * of the writer (the runtime).
 */
function asHostGroups(range: string, { hostId, length }: IdRange): string {
  return range.replace(/\d+/g, (gid) => String(hostId + Math.min(Number(gid), length - 1)));
}

export function sandboxSysctls(
  requested: Readonly<Record<string, string>>,
  context: SysctlContext,
): Record<string, string> {
  const { hasOwnNetwork, users, isNested } = context;
  const sysctls: Record<string, string> = {
    ...(hasOwnNetwork ? { "net.ipv4.ip_unprivileged_port_start": "0" } : {}),
    ...(hasOwnNetwork && !users && !isNested ? { [PING_GROUPS]: `0 ${MAX_GID}` } : {}),
    ...Object.fromEntries(
      Object.entries(requested).map(([name, value]) => [dottedSysctl(name), value]),
    ),
  };
  if (users && sysctls[PING_GROUPS])
    sysctls[PING_GROUPS] = asHostGroups(sysctls[PING_GROUPS], users);
  return sysctls;
}
