// What a test file needs from the machine, and when it is worth its time.

/** Relative to the repository. */
export const testFileGlob = new Bun.Glob("{src,wasm,scripts,test}/**/*.test.ts");

export const tiers = ["unit", "system", "e2e", "machine"] as const;
export type Tier = (typeof tiers)[number];

/** `npm test` runs the first, .ci/run adds the second, and `test:long` runs the third. */
export const costs = ["quick", "gate", "long"] as const;
export type Cost = (typeof costs)[number];

export const costTags: Readonly<Record<string, Cost>> = { long: "long", integration: "gate" };

/** The comment lines with which a file begins. */
export const headerOf = (source: string): string => /^(\/\/.*\r?\n)*/.exec(source)![0];

export function tierOf(path: string): Tier {
  if (path.startsWith("test/machine/")) return "machine";
  if (path.startsWith("test/e2e/")) return "e2e";
  return path.startsWith("test/") || path.endsWith(".system.test.ts") ? "system" : "unit";
}

export function costOf(path: string, source: string): Cost {
  const header = headerOf(source);
  for (const [tag, cost] of Object.entries(costTags))
    if (new RegExp(`^// @${tag}\\b`, "m").test(header)) return cost;
  return tierOf(path) === "unit" ? "quick" : "gate";
}

/** Seconds per test and per job. They are only meant to catch hangs. */
export const timeouts: Readonly<Record<Tier, { test: number; job: number }>> = {
  unit: { test: 120, job: 900 },
  system: { test: 120, job: 900 },
  e2e: { test: 300, job: 1500 },
  machine: { test: 3600, job: 14_400 },
};
