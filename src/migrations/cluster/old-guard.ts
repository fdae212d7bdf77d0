// The guard of a cluster that 0.11.0 has started, and that still runs.
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { tryReadJson } from "../../cluster/model/state-dir.ts";
import type { PublishedPort } from "../../network/firewall/blocked-ports.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { LegacyChain } from "../../network/legacy-chain.ts";
import { isLoopback, type Listener } from "../../network/model/ports.ts";

type OldListener = Listener & { others?: string };

interface OldSettings {
  hasFuse?: boolean;
  pid?: number;
  isPrivate: boolean;
}

function oldSettings(runDir: string): OldSettings | undefined {
  const settings = tryReadJson<OldSettings>(join(runDir, "guard-settings.json"));
  return settings?.hasFuse !== undefined && settings.pid === undefined ? settings : undefined;
}

/**
 * Whether another cluster of the machine has such a guard. That guard then keeps the table that all
 * clusters share: its version passes the marks of both, and this version only its own.
 */
export function hasOldNeighbor(runDir: string): boolean {
  const root = dirname(runDir);
  const ids = existsSync(root) ? readdirSync(root) : [];
  return ids.some((id) => join(root, id) !== runDir && oldSettings(join(root, id)));
}

/** The components' ports that it has opened to everyone in the machine's firewall. */
export function portsOpenedByOldGuard(clusterId: string, runDir: string): PublishedPort[] {
  if (oldSettings(runDir)?.isPrivate !== false) return [];
  return (new PortClaims(clusterId).listeners() as OldListener[]).filter(
    ({ others, owner, address = "" }) =>
      others === "anyone" && !isLoopback(address) && !["a Service", "a host port"].includes(owner),
  );
}

/** Removes the chain of legacy iptables that only that guard had. Its other chains must be gone. */
export function removeOldGuardChain(guardName: string): void {
  for (const family of ["IPv4", "IPv6"] as const)
    new LegacyChain({ family, table: "mangle", name: `${guardName.toUpperCase()}-MARK` }).remove();
}
