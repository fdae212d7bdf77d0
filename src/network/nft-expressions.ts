// Finds out which optional nftables expressions the kernel lacks. Each is a kernel option of its
// own, and the user of a container cannot add one: LinuxKit's kernel has neither numgen nor fib.
import { existsSync } from "node:fs";
import type { Nft } from "./nft.ts";

const sampleRules = {
  numgen: "numgen random mod 2 0 accept",
  jhash: "jhash meta mark mod 2 0 accept",
  fib: "fib daddr type local accept",
  "ct mark": "ct mark 1 accept",
  "ct timeout": 'ct timeout set "probe"',
} as const;

export type OptionalExpression = keyof typeof sampleRules;

function sampleTables(expressions: readonly OptionalExpression[]): string {
  // Only fib has a module for each IP family.
  const families =
    expressions.includes("fib") && existsSync("/proc/net/if_inet6") ? ["ip", "ip6"] : ["ip"];
  const rules = expressions.map((expression) => sampleRules[expression]).join("; ");
  const objects = expressions.includes("ct timeout")
    ? "  ct timeout probe { protocol tcp; policy = { close_wait: 1 }; }\n"
    : "";
  return families
    .map((family) => `table ${family} kubun-probe {\n${objects}  chain probe { ${rules}; }\n}\n`)
    .join("");
}

/** Changes no table, and runs nft only once on a kernel that has all expressions. */
export async function findMissingExpressions(nft: Nft): Promise<OptionalExpression[]> {
  const all = Object.keys(sampleRules) as OptionalExpression[];
  if (await nft.accepts(sampleTables(all))) return [];
  const accepted = await Promise.all(
    all.map((expression) => nft.accepts(sampleTables([expression]))),
  );
  return all.filter((_, i) => !accepted[i]);
}
