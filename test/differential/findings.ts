// Collects the differences of a run by kind, so that one run shows them all.

export interface Difference {
  path: string;
  ours: unknown;
  upstream: unknown;
}

/** Cases that are printed for each kind of difference. */
const EXAMPLES = 2;
const PROGRESS_INTERVAL = 100;

/** Its path without the names and numbers of containers. */
const kindOf = ({ path }: Difference): string =>
  path.replace(/\[(app|init|debug|\d)[^\]]*\]/g, "[]");

export class Findings {
  /** Names of cases, by kind of difference. */
  readonly #cases = new Map<string, string[]>();
  #compared = 0;
  /** The number of cases with any difference. */
  differing = 0;

  /** Records one case, and prints it at once if it is among the first of a kind. */
  add(name: string, input: unknown, differences: readonly Difference[]): void {
    const kinds = new Set(differences.map(kindOf));
    for (const kind of kinds) this.#cases.set(kind, [...(this.#cases.get(kind) ?? []), name]);
    if (kinds.values().some((kind) => this.#cases.get(kind)!.length <= EXAMPLES)) {
      const text = (value: unknown) => (typeof value === "string" ? value : JSON.stringify(value));
      const lines = differences.map(
        ({ path, ours, upstream }) =>
          `  ${path}\n    ours:     ${text(ours)}\n    upstream: ${text(upstream)}`,
      );
      console.log([`${name} differs:`, ...lines, `  input: ${JSON.stringify(input)}`].join("\n"));
    }
    if (kinds.size > 0) this.differing++;
    if (++this.#compared % PROGRESS_INTERVAL === 0)
      console.log(`Compared ${this.#compared} cases; ${this.differing} differ`);
  }

  /** One line for each kind of difference, the most frequent first. */
  summary(): string[] {
    return [...this.#cases]
      .sort(([, a], [, b]) => b.length - a.length)
      .map(([kind, names]) => `${kind} (${names.length}): ${names.slice(0, EXAMPLES).join(", ")}`);
  }
}
