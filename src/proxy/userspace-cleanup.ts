// Removes what the userspace mode has added to the host, also after its process was killed.

import { rmSync } from "node:fs";
import type { Family } from "../api/rules/ip.ts";
import { removeMasquerade } from "../network/masquerade/mod.ts";
import type { MasqueradeOptions } from "../network/masquerade/model.ts";
import { VirtualAddresses } from "../network/virtual-addresses.ts";
import { idOf, serviceLink, sessionDirOf } from "./userspace-names.ts";

export const masqueradeOptions = (
  family: Family,
  tableName: string,
  prefix: readonly string[],
): MasqueradeOptions => ({ family, id: idOf(tableName), tableName: `${tableName}-egress`, prefix });

/** It starts no program unless the mode has run here. */
export async function cleanUpUserspace(
  tableName: string,
  prefix: readonly string[] = [],
): Promise<void> {
  const addresses = new VirtualAddresses(serviceLink(tableName), prefix);
  if (!addresses.hasLeftovers()) return;
  for (const family of ["IPv4", "IPv6"] as const)
    await removeMasquerade(masqueradeOptions(family, tableName, prefix));
  rmSync(sessionDirOf(tableName), { recursive: true, force: true });
  // These routes go last, because they show that there is something to remove.
  await addresses.remove();
}
