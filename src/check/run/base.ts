// Finds the earlier version of a chart, of manifests or of a values file.

import { cpSync, existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { InputError } from "../model/manifest.ts";
import { assumed, type Problem } from "../model/problem.ts";
import { readMetadata } from "./chart.ts";
import { dependenciesOf, localSourceOf } from "./dependencies.ts";
import { entriesBelow } from "./directory.ts";
import { isChart, type Location } from "./files.ts";
import type { Revision } from "./git.ts";
import { isKustomization, pathsIn } from "./kustomization.ts";

export interface Base {
  /** Returns nothing if the base lacks the input. */
  find(input: readonly Location[], notes: Problem[]): Promise<Location[]>;
  /** The base's version of a values file outside of the chart. */
  findFile(path: string): Promise<string | undefined>;
}

export const baseAt = (location: Location): Base => ({
  find: async () => (existsSync(location.path) ? [location] : []),
  findFile: async () => undefined,
});

/** The files of a chart that decide what it installs. Helm writes the archives in charts/. */
const CHART_SOURCE =
  /^((Chart|values)\.yaml|(templates|crds)\/(.*\/)?[^.][^/]*\.(ya?ml|json|tpl))$/;

export class GitBase implements Base {
  readonly #name: string;
  readonly #revision: Revision;

  constructor(name: string, revision: Revision) {
    this.#name = name;
    this.#revision = revision;
  }

  /** A link inside the repository may have led elsewhere in the revision. */
  #realPath(path: string): string {
    const link = join(realpathSync(dirname(path)), basename(path));
    return isWithin(link, this.#revision.root) ? link : realpathSync(path);
  }

  async findFile(given: string): Promise<string | undefined> {
    const path = this.#realPath(given);
    const copy = await this.#revision.copy(path);
    if (copy || !isWithin(path, this.#revision.root)) return copy;
    const former = await this.#revision.formerPath(path);
    return former && this.#revision.copy(former);
  }

  async find(input: readonly Location[], notes: Problem[]): Promise<Location[]> {
    const copies: Location[] = [];
    for (const location of input) {
      const path = await (isChart(location.path)
        ? this.#findChart(location)
        : this.findFile(location.path));
      if (!path) continue;
      const moved = relative(this.#realPath(location.path), this.#revision.pathOfOriginal(path));
      const copy = { name: join(location.name, moved), path };
      const visited = new Set<string>();
      for (const entry of entriesBelow(copy)) await this.#copyReferenced(entry, notes, visited);
      copies.push(copy);
    }
    return copies;
  }

  async #findChart(chart: Location): Promise<string | undefined> {
    const path = this.#realPath(chart.path);
    const generated = (await this.#revision.ignoredFiles(path)).map((file) => relative(path, file));
    const own = await this.#revision.copy(path);
    const lacking =
      own && generated.find((file) => CHART_SOURCE.test(file) && !existsSync(join(own, file)));
    if (lacking) throw new InputError(`Git ignores ${join(chart.name, lacking)}`);
    if (own && isChart(own)) return own;
    const former = await this.#formerChart(chart, path);
    return former ? this.#revision.copy(former) : own;
  }

  /** Git detects a rename only once it is staged, and only if little else has changed. */
  async #formerChart(chart: Location, path: string): Promise<string | undefined> {
    const gone = this.#revision.files.filter(
      (file) => basename(file) === "Chart.yaml" && !existsSync(file),
    );
    for (const file of gone) {
      const copy = { name: chart.name, path: dirname((await this.#revision.copy(file))!) };
      if (readMetadata(copy).name === readMetadata(chart).name) return dirname(file);
    }
    const former = await this.#revision.formerPath(path);
    return former && gone.includes(join(former, "Chart.yaml")) ? former : undefined;
  }

  /** Copies what a chart or a kustomization uses from elsewhere in the repository. */
  async #copyReferenced(copy: Location, notes: Problem[], visited: Set<string>): Promise<void> {
    if (visited.has(copy.path)) return;
    visited.add(copy.path);
    const referenced = isKustomization(copy.path)
      ? pathsIn(copy)
      : dependenciesOf(copy).flatMap((dependency) => localSourceOf(copy, dependency) ?? []);
    for (const each of referenced) {
      const original = this.#revision.pathOfOriginal(each.path);
      if (await this.#revision.copy(original)) await this.#copyReferenced(each, notes, visited);
      else if (existsSync(original) && !existsSync(each.path))
        await this.#borrowIgnored(original, each, notes);
    }
  }

  /** No revision has a file such as the `.env` of a secretGenerator. */
  async #borrowIgnored(original: string, copy: Location, notes: Problem[]): Promise<void> {
    if (!isWithin(original, this.#revision.root))
      throw new InputError(`${copy.name} is outside of the repository`);
    if ((await this.#revision.ignoredFiles(original)).length === 0) return;
    cpSync(original, copy.path, { recursive: true, dereference: true });
    notes.push(
      assumed(`${this.#name} is assumed to use the working tree's ${copy.name}, which Git ignores`),
    );
  }
}
