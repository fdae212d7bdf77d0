// Reads the manifests of a directory and its subdirectories.

import { existsSync, readdirSync, realpathSync } from "node:fs";
import { deepEqual } from "../../api/equal.ts";
import { isWithin } from "../../platform/is-within.ts";
import { InputError, idOf, isKind, type Manifest, refOf, titleOf } from "../model/manifest.ts";
import { type Problem, unchecked } from "../model/problem.ts";
import { looksLikeManifests, parseFile } from "../plan/parse.ts";
import { below, isChart, isDirectory, type Location, readText, repositoryOf } from "./files.ts";
import { isComponent, isKustomization, pathsIn } from "./kustomization.ts";
import { buildKustomization } from "./kustomize.ts";
import type { Workspace } from "./workspace.ts";

const MANIFEST_FILE = /\.(ya?ml|json)$/i;

/** The charts, kustomizations and files below a directory, without those whose names are skipped. */
export function entriesBelow(
  directory: Location,
  skipped = /^\./,
  visited = new Set<string>(),
): Location[] {
  if (!isDirectory(directory.path)) return [directory];
  // A symbolic link can lead back to a directory that was read.
  const real = realpathSync(directory.path);
  if (visited.has(real)) return [];
  visited.add(real);
  if (isChart(directory.path) || isKustomization(directory.path)) return [directory];
  return readdirSync(directory.path)
    .filter((name) => !skipped.test(name))
    .sort()
    .flatMap((name) => entriesBelow(below(directory, name), skipped, visited));
}

function readFile(file: Location, notes: Problem[]): Manifest[] {
  if (isDirectory(file.path)) throw new InputError(`${file.name} is a chart: check it by itself`);
  if (!MANIFEST_FILE.test(file.path)) return [];
  const text = readText(file);
  if (looksLikeManifests(text)) return parseFile(text, file.name);
  notes.push(unchecked(`${file.name} has no Kubernetes objects`));
  return [];
}

/**
 * As with Flux, a kustomization stands for its directory.
 * @param notes gets the files that were left out
 * @throws InputError if kustomizations are alternatives, as the overlays for two clusters are
 */
export async function readDirectory(
  directory: Location,
  workspace: Workspace,
  notes: Problem[],
): Promise<Manifest[]> {
  const entries = entriesBelow(directory);
  const kustomizations = new Set(entries.filter(({ path }) => isKustomization(path)));
  const repository = repositoryOf(directory.path);
  const outside = entries
    .filter((entry) => kustomizations.has(entry) || MANIFEST_FILE.test(entry.path))
    .find(({ path }) => existsSync(path) && !isWithin(realpathSync(path), repository));
  if (outside)
    throw new InputError(
      `${outside.name} is a link out of the repository, which Flux and Argo CD do not follow: pass its target as a PATH`,
    );
  const used = new Set([...kustomizations].flatMap(pathsIn).map(({ path }) => path));
  const read: { entry: Location; manifest: Manifest }[] = [];
  for (const entry of entries) {
    if (used.has(entry.path) || (kustomizations.has(entry) && isComponent(entry))) continue;
    const manifests = kustomizations.has(entry)
      ? await buildKustomization(entry, workspace, notes)
      : readFile(entry, notes);
    for (const manifest of manifests) read.push({ entry, manifest });
  }
  for (const same of Map.groupBy(read, ({ manifest }) => idOf(manifest.object)).values()) {
    const built = same.find(({ entry }) => kustomizations.has(entry));
    const other =
      built && same.find(({ manifest }) => !deepEqual(manifest.object, built.manifest.object));
    if (other && !isKind(other.manifest.object, "/Namespace"))
      throw new InputError(
        `${built.entry.name} and ${other.entry.name} both have ${titleOf(refOf(other.manifest.object))}: check each by itself`,
      );
  }
  return read.map(({ manifest }) => manifest);
}
