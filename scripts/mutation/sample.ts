// Draws mutants of the decision code. Stryker lists them; its own runner can neither sample nor
// tell which of Bun's tests reach a mutant.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { seeded } from "../../src/testing/seed.ts";
import { root, strykerInstrumenter } from "../../test/e2e/support/tools.ts";
import type { Mutant } from "./mutant.ts";

/** The nine systems, by their directories in src/. Each gets the same share of a sample. */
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
];

const NOT_PRODUCT = /\/(gen|sim|testdata|testing)\/|(\.test|\.cases|\.web|-twin|\/testing)\.ts$/;
/** A file with such an import drives the machine, which is the subject of the system tests. */
const MACHINE_IMPORT =
  /from "(node:(fs|net|worker_threads)|[./]+platform\/(linux\/|(ffi|process)\.ts))/;

/** Stryker's mutators that change a decision, as opposed to a text or a table. */
const mutators = new Set(["ConditionalExpression", "EqualityOperator", "LogicalOperator"]);

interface Position {
  line: number;
  column: number;
}

interface StrykerMutant {
  mutatorName: string;
  replacement: string;
  location: { start: Position; end: Position };
}

export const sourceOf = (file: string): string => readFileSync(join(root, file), "utf8");

async function mutantsOf(file: string): Promise<Mutant[]> {
  const { Instrumenter } = await import(strykerInstrumenter());
  const silent = { debug() {}, info() {}, warn() {}, isDebugEnabled: () => false };
  const content = sourceOf(file);
  const { mutants }: { mutants: StrykerMutant[] } = await new Instrumenter(silent).instrument(
    [{ name: file, content, mutate: true }],
    { plugins: null, excludedMutations: [], ignorers: [] },
  );
  const lineStarts = [0, ...content.matchAll(/\n/g).map(({ index }) => index + 1)];
  const offsetOf = ({ line, column }: Position): number => lineStarts[line]! + column;
  return (
    mutants
      .filter(({ mutatorName }) => mutators.has(mutatorName))
      .map(({ location, replacement }) => ({
        file,
        start: offsetOf(location.start),
        end: offsetOf(location.end),
        replacement,
      }))
      // Only an expression can be traced.
      .filter(({ start }) => !/^(case |default:|for \()/.test(content.slice(start)))
  );
}

/** Lists a system's files, each once for every condition in it. Parsing them all takes minutes. */
function weightedFiles(system: string): string[] {
  return [...new Bun.Glob(`src/${system}/**/*.ts`).scanSync(root)].sort().flatMap((file) => {
    const source = sourceOf(file);
    if (NOT_PRODUCT.test(file) || MACHINE_IMPORT.test(source)) return [];
    return Array.from(source.matchAll(/\bif \(| (&&|\|\||[=!]==|[<>]=?)\s/g), () => file);
  });
}

export async function sample(count: number, seed: number): Promise<Mutant[]> {
  const random = seeded(seed);
  const pick = <T>(list: readonly T[]): T | undefined => list[Math.floor(random() * list.length)];
  const files = systems.map(weightedFiles);
  const drawn = new Map<string, Mutant>();
  while (drawn.size < count) {
    const mutant = pick(await mutantsOf(pick(files[drawn.size % files.length]!)!));
    if (mutant) drawn.set(JSON.stringify(mutant), mutant);
  }
  return [...drawn.values()];
}
