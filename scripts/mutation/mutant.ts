// A mutant is a planted bug: one expression or statement of a source file, replaced by another.

export interface Mutant {
  /** Relative to the repository. */
  file: string;
  /** The offsets of the replaced code in the file's text. */
  start: number;
  end: number;
  /** An expression. Without one, the code is a statement, which is dropped. */
  replacement?: string;
  /** The function and the change. It is unique in the file, and outlasts edits elsewhere. */
  name: string;
}

/** What a test process does with the sources: it plants one mutant, or traces the places of all. */
export type Plan = { plant: Mutant } | { trace: readonly Mutant[] };

/** Has the path of a JSON file with the plan. */
export const PLAN_VARIABLE = "KUBUN_MUTATION_PLAN";
/** The global function that traced code calls with a mutant's index, and the start of its output. */
export const TRACER = "kubunMutantReached";

export function planted(source: string, { start, end, replacement }: Mutant): string {
  const code = replacement === undefined ? ";" : `(${replacement})`;
  return source.slice(0, start) + code + source.slice(end);
}

/** Makes the place of each mutant in this file call the tracer. Places can be nested. */
export function traced(source: string, file: string, mutants: readonly Mutant[]): string {
  const insertions = mutants.flatMap(({ file: own, start, end, replacement }, index) => {
    if (own !== file) return [];
    const call = `${TRACER}(${index})`;
    const isStatement = replacement === undefined;
    // At one offset, a place ends before the next begins, and the outer place begins first.
    return [
      { at: start, order: start - end, text: isStatement ? `{ ${call}; ` : `(${call}, ` },
      { at: end, order: -source.length, text: isStatement ? " }" : ")" },
    ];
  });
  return insertions
    .sort((a, b) => b.at - a.at || b.order - a.order)
    .reduce((result, { at, text }) => result.slice(0, at) + text + result.slice(at), source);
}

export const idOf = ({ file, name }: Mutant): string => `${file} ${name}`;
