// A mutant is a planted bug: one expression of a source file, replaced by another.

export interface Mutant {
  /** Relative to the repository. */
  file: string;
  /** The offsets of the expression in the file's text. */
  start: number;
  end: number;
  replacement: string;
}

/** What a test process does with the sources: it plants one mutant, or traces the places of all. */
export type Plan = { plant: Mutant } | { trace: readonly Mutant[] };

export const PLAN_VARIABLE = "KUBUN_MUTATION_PLAN";
/** The global function that traced code calls with a mutant's index, and the start of its output. */
export const TRACER = "kubunMutantReached";

export const planted = (source: string, { start, end, replacement }: Mutant): string =>
  `${source.slice(0, start)}(${replacement})${source.slice(end)}`;

/** Makes the place of each mutant in this file call the tracer. Places can be nested. */
export function traced(source: string, file: string, mutants: readonly Mutant[]): string {
  const insertions = mutants.flatMap((mutant, index) =>
    mutant.file === file
      ? [
          { at: mutant.start, text: `(${TRACER}(${index}), ` },
          { at: mutant.end, text: ")" },
        ]
      : [],
  );
  return insertions
    .sort((a, b) => b.at - a.at)
    .reduce((result, { at, text }) => result.slice(0, at) + text + result.slice(at), source);
}
