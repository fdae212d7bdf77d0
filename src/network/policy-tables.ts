import { Nft } from "./nft.ts";

/** Deletes the policy tables with this name, if they exist. */
export async function cleanup(
  tableName: string,
  commandPrefix: readonly string[] = [],
): Promise<void> {
  const nft = new Nft(commandPrefix);
  for (const family of ["ip", "ip6"] as const) {
    const id = { family, name: tableName };
    // List first, because deleting fails on a kernel without IPv6.
    if ((await nft.list(id)) !== undefined) await nft.delete(id);
  }
}
