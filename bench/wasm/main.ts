// Prints the comparisons of the kernels that match a pattern, as JSON. Usage: main PATTERN [quick]
import type { Comparison } from "./comparison.ts";
import { compareMaglev } from "./maglev.ts";
import { compareOverlay } from "./overlay.ts";
import { compareScheduler } from "./scheduler.ts";

const comparisonsByKernel = {
  scheduler: compareScheduler,
  proxy: compareMaglev,
  overlay: compareOverlay,
};

const [pattern = "", size] = process.argv.slice(2);
const results: Record<string, Comparison[]> = {};
for (const [kernel, compare] of Object.entries(comparisonsByKernel))
  if (new RegExp(pattern).test(kernel)) results[kernel] = await compare(size === "quick");
console.log(JSON.stringify(results));
