// Preloaded into `bun test`, it changes sources as they load. The checkout stays as it is.
import { readFileSync, writeSync } from "node:fs";
import { relative } from "node:path";
import { PLAN_VARIABLE, type Plan, planted, TRACER, traced } from "./mutant.ts";

const root = process.cwd();
const plan = JSON.parse(readFileSync(process.env[PLAN_VARIABLE]!, "utf8")) as Plan;
const mutants = "plant" in plan ? [plan.plant] : plan.trace;
const files = new Set(mutants.map(({ file }) => file));

const reached = new Set<number>();
Reflect.set(globalThis, TRACER, (index: number): void => {
  if (reached.has(index)) return;
  reached.add(index);
  writeSync(1, `\n${TRACER} ${index}\n`);
});

Bun.plugin({
  name: "mutants",
  setup(build) {
    build.onLoad({ filter: new RegExp(`/(${[...files].join("|")})$`) }, ({ path }) => {
      const source = readFileSync(path, "utf8");
      const contents =
        "plant" in plan
          ? planted(source, plan.plant)
          : traced(source, relative(root, path), mutants);
      return { contents, loader: "ts" };
    });
  },
});
