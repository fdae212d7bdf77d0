// Draws mutants of the decision code.
import { seeded } from "../../src/testing/seed.ts";
import { root } from "../../test/e2e/support/tools.ts";
import type { Mutant } from "./mutant.ts";
import { mutantsOf } from "./operators.ts";
import { sourceOf } from "./run.ts";

/** By their directories in src/. Each gets the same share of a sample. */
const systems = [
  "{api,apiserver}",
  "store",
  "controllers",
  "scheduler",
  "{kubelet,pod}",
  "proxy",
  "dns",
  "flannel",
  "calico",
  "check",
  "client",
  "cluster",
];

const NOT_PRODUCT = /\/(gen|sim|testdata|testing)\/|(\.test|\.cases|\.web|-twin|\/testing)\.ts$/;
/** A file with such an import drives the machine, which is the subject of the system tests. */
const MACHINE_IMPORT =
  /from "(node:(fs|net|worker_threads)|[./]+platform\/(linux\/|(ffi|process)\.ts))/;

function mutantsOfSystem(system: string): Mutant[] {
  return [...new Bun.Glob(`src/${system}/**/*.ts`).scanSync(root)].sort().flatMap((file) => {
    const source = sourceOf(file);
    return NOT_PRODUCT.test(file) || MACHINE_IMPORT.test(source) ? [] : mutantsOf(file, source);
  });
}

export function sample(count: number, seed: number): Mutant[] {
  const random = seeded(seed);
  const lists = systems.map(mutantsOfSystem);
  const drawn = new Set<Mutant>();
  while (drawn.size < count) {
    const list = lists[drawn.size % lists.length]!;
    drawn.add(list[Math.floor(random() * list.length)]!);
  }
  return [...drawn];
}
