// Preloaded into `bun test`, it changes sources as they load. The checkout stays as it is.
import { readFileSync, writeSync } from "node:fs";
import { relative } from "node:path";
import { PLAN_VARIABLE, type Plan, planted, TRACER, traced } from "./mutant.ts";

const root = process.cwd();
const plan = JSON.parse(process.env[PLAN_VARIABLE]!) as Plan;
const mutants = "plant" in plan ? [plan.plant] : plan.trace;

/** For each mutant, the test file that reached it last. */
const reachedBy: string[] = [];
Reflect.set(globalThis, TRACER, (index: number): void => {
  if (reachedBy[index] === Bun.main) return;
  reachedBy[index] = Bun.main;
  writeSync(1, `\n${TRACER} ${index} ${relative(root, Bun.main)}\n`);
});

Bun.plugin({
  name: "mutants",
  setup(build) {
    const filter = new RegExp(`/(${mutants.map(({ file }) => file).join("|")})$`);
    build.onLoad({ filter }, ({ path }) => {
      const source = readFileSync(path, "utf8");
      const contents =
        "plant" in plan
          ? planted(source, plan.plant)
          : traced(source, relative(root, path), mutants);
      return { contents, loader: "ts" };
    });
  },
});
