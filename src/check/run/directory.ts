// Reads the manifests of a directory and its subdirectories.
import { readdirSync, realpathSync, statSync } from "node:fs";
import { InputError, type Manifest } from "../model/manifest.ts";
import { type Problem, unchecked } from "../model/problem.ts";
import { looksLikeManifests, parseFile } from "../plan/parse.ts";
import { below, isChart, type Location, readText } from "./files.ts";
import { isKustomization } from "./kustomize.ts";

/** @param notes gets the files that were left out */
export function readDirectory(
  directory: Location,
  notes: Problem[],
  visited = new Set<string>(),
): Manifest[] {
  // A symbolic link can lead back to a directory that was read.
  const real = realpathSync(directory.path);
  if (visited.has(real)) return [];
  visited.add(real);
  const names = readdirSync(directory.path).filter((name) => !name.startsWith("."));
  return names.sort().flatMap((name) => {
    const entry = below(directory, name);
    if (statSync(entry.path, { throwIfNoEntry: false })?.isDirectory()) {
      if (isChart(entry.path) || isKustomization(entry.path))
        throw new InputError(`${entry.name} is a chart or a kustomization: check it by itself`);
      return readDirectory(entry, notes, visited);
    }
    if (!/\.(ya?ml|json)$/i.test(name)) return [];
    const text = readText(entry);
    if (looksLikeManifests(text)) return parseFile(text, entry.name);
    notes.push(unchecked(`${entry.name} has no Kubernetes objects`));
    return [];
  });
}
