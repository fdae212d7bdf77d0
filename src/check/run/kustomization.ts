// A kustomization's files, and a copy of them that has nothing from outside of their repository.

import {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { parseDocuments } from "../../api/config/documents.ts";
import { textsAt } from "../../api/rules/references/references.ts";
import { isWithin } from "../../platform/is-within.ts";
import { BrokenInput } from "../model/manifest.ts";
import { below, isDirectory, type Location, readText } from "./files.ts";

/**
 * The fields that name files, as `textsAt` takes them: a dot goes one level down, also through a
 * list, and `|` separates the names that a level may have.
 */
const pathFields = [
  "resources|bases|components|crds|configurations|generators|transformers|validators",
  "patchesStrategicMerge",
  "patches|patchesJson6902|replacements|openapi.path",
  "configMapGenerator|secretGenerator.env|envs|files",
  "helmGlobals.chartHome",
  "helmCharts.valuesFile|additionalValuesFiles",
];

const fileIn = (directory: string): string | undefined =>
  ["kustomization.yaml", "kustomization.yml", "Kustomization"].find((file) =>
    existsSync(join(directory, file)),
  );

export const isKustomization = (path: string): boolean => fileIn(path) !== undefined;

function readKustomization(directory: Location): unknown {
  const file = below(directory, fileIn(directory.path)!);
  try {
    return parseDocuments(readText(file), { allowDuplicates: true })[0];
  } catch {
    throw new BrokenInput(`${file.name}: not valid YAML`, { file: file.name });
  }
}

/** A component cannot be built by itself. */
export const isComponent = (directory: Location): boolean =>
  textsAt(readKustomization(directory), "kind").includes("Component");

/** Leaves out URLs, and patches that are written inline. */
const entriesIn = (kustomization: unknown): string[] =>
  pathFields
    .flatMap((field) => textsAt(kustomization, field))
    .filter((path) => !/[:?\n]/.test(path));

/** A generator's file may come after its key. */
const pathIn = (entry: string): string => entry.replace(/^.*=|\/+$/g, "");

/** The local files and directories that a kustomization names. */
export const pathsIn = (directory: Location): Location[] =>
  entriesIn(readKustomization(directory)).map((entry) => below(directory, pathIn(entry)));

/** In a copy, this directory has the files that a kustomization names above its own. */
const PARENT = ".kubun-parent";

export const originalPathOf = (inCopy: string): string => inCopy.replaceAll(PARENT, "..");

/** Links stay links, so that kustomize refuses in the copy what it would refuse in the original. */
export class KustomizationCopy {
  readonly #root: string;
  readonly #boundary: string;
  readonly #copied = new Set<string>();
  readonly #kustomizations = new Map<string, Location>();

  /** @param boundary nothing outside of this real path is copied */
  constructor(root: string, boundary: string) {
    this.#root = root;
    this.#boundary = boundary;
  }

  /** Copies a path and what it refers to. Returns the path of the copy. */
  add(location: Location): string {
    const path = existsSync(location.path) ? realpathSync(location.path) : undefined;
    if (path && !isWithin(path, this.#boundary))
      throw new BrokenInput(`${location.name} is outside of the repository`);
    this.#copy(location.path);
    if (path && isKustomization(path) && !this.#kustomizations.has(path)) {
      this.#kustomizations.set(path, { ...location, path });
      for (const each of pathsIn({ ...location, path })) this.add(each);
    }
    return join(this.#root, location.path);
  }

  #copy(path: string): void {
    if (this.#copied.has(path) || !existsSync(path) || path.endsWith("/.git")) return;
    this.#copied.add(path);
    const real = realpathSync(path);
    const copy = join(this.#root, path);
    if (!isWithin(real, this.#boundary)) return;
    if (realpathSync(dirname(path)) !== dirname(path)) {
      this.#copy(dirname(path));
      return;
    }
    mkdirSync(dirname(copy), { recursive: true });
    const stats = lstatSync(path);
    if (stats.isSymbolicLink()) {
      symlinkSync(join(this.#root, real), copy);
      this.#copy(real);
    } else if (stats.isDirectory()) {
      mkdirSync(copy, { recursive: true });
      for (const name of readdirSync(path)) this.#copy(join(path, name));
    } else if (stats.isFile()) copyFileSync(path, copy);
  }

  /**
   * Flux reads a file anywhere in the repository. kustomize's flag for that would open the whole
   * machine, so such files are moved below the kustomization that names them. Returns their names.
   * @param repository a real path
   */
  adoptOuterFiles(repository: string): string[] {
    const adopted: string[] = [];
    for (const directory of this.#kustomizations.values()) {
      const kustomization = readKustomization(directory);
      const moved = new Map<unknown, string>();
      for (const entry of entriesIn(kustomization)) {
        const path = resolve(directory.path, pathIn(entry));
        if (isWithin(path, directory.path) || !existsSync(path) || isDirectory(path)) continue;
        const real = realpathSync(path);
        if (!isWithin(real, repository) || real.includes("/.git/") || !statSync(real).isFile())
          continue;
        const inner = relative(directory.path, path).replaceAll("../", `${PARENT}/`);
        const copy = join(this.#root, directory.path, inner);
        mkdirSync(dirname(copy), { recursive: true });
        copyFileSync(real, copy);
        moved.set(
          entry,
          entry.replace(/[^=]*$/, () => inner),
        );
        adopted.push(below(directory, pathIn(entry)).name);
      }
      if (moved.size === 0) continue;
      const file = join(this.#root, directory.path, fileIn(directory.path)!);
      rmSync(file, { force: true });
      writeFileSync(
        file,
        JSON.stringify(kustomization, (_, value) => moved.get(value) ?? value),
      );
    }
    return adopted;
  }
}
