// The results of `test:all` so far, from which a run that failed or was interrupted is resumed.
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { readJson, writeDurable } from "../../src/platform/files.ts";
import { type Job, partOf, parts } from "./plan.ts";

export interface Counts {
  passed: number;
  failed: number;
  skipped: number;
}

interface State {
  seed: string;
  /** By `keyOf`. */
  results: Record<string, Counts>;
}

/** With the number of files, because adding a unit test file moves others between jobs. */
const keyOf = ({ title, files }: Job): string => `${title} of ${files.length}`;

export class Journal {
  readonly #file: string;
  readonly #state: State;

  /**
   * With `resume`, continues the run in the file, unless `seed` differs from that run's. A new run
   * without a seed draws one.
   */
  constructor(file: string, { resume, seed }: { resume: boolean; seed?: string }) {
    const earlier = resume ? readJson<State>(file) : undefined;
    this.#file = file;
    this.#state =
      earlier && (seed ?? earlier.seed) === earlier.seed
        ? earlier
        : { seed: seed ?? String(1 + Math.floor(Math.random() * 2 ** 30)), results: {} };
  }

  get seed(): string {
    return this.#state.seed;
  }

  hasPassed(job: Job): boolean {
    return this.#state.results[keyOf(job)]?.failed === 0;
  }

  record(job: Job, counts: Counts): void {
    this.#state.results[keyOf(job)] = counts;
    mkdirSync(dirname(this.#file), { recursive: true });
    writeDurable(this.#file, JSON.stringify(this.#state));
  }

  /** A line for each part that has one of these jobs. */
  overview(jobs: readonly Job[]): string[] {
    const byPart = Object.groupBy(jobs, partOf);
    return parts.flatMap((part) => {
      const all = byPart[part] ?? [];
      const results = all.flatMap((job) => this.#state.results[keyOf(job)] ?? []);
      const counts = (["passed", "failed", "skipped"] as const).map(
        (name) => `${name} ${results.reduce((sum, one) => sum + one[name], 0)}`,
      );
      return all.length === 0
        ? []
        : `${part.padEnd(13)} ${results.length} of ${all.length} jobs ran: ${counts.join(", ")}`;
    });
  }
}
