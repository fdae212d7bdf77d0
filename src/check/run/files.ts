// Reads the manifests of files, directories and kustomizations.
import { existsSync, readdirSync, realpathSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { readTextFile } from "../../platform/text-file.ts";
import { InputError, type Manifest } from "../model/manifest.ts";
import { looksLikeManifests, parseFile } from "../plan/parse.ts";
import type { Workspace } from "./workspace.ts";

/** A file or a directory. A base from Git is read from a copy, and named as the original. */
export interface Location {
  readonly path: string;
  readonly name: string;
}

const ORIGIN_ANNOTATION = "config.kubernetes.io/origin";

const below = ({ path, name }: Location, child: string): Location => ({
  path: join(path, child),
  name: join(name, child),
});

export const isChart = (path: string): boolean =>
  existsSync(join(path, "Chart.yaml")) || /\.(tgz|tar\.gz)$/.test(path);

export const isKustomization = (path: string): boolean =>
  ["kustomization.yaml", "kustomization.yml", "Kustomization"].some((file) =>
    existsSync(join(path, file)),
  );

export function readText({ path, name }: Location): string {
  try {
    return readTextFile(path);
  } catch (error) {
    throw new InputError(`${name}: ${(error as Error).message}`);
  }
}

function readDirectory(directory: Location, notes: string[], visited: Set<string>): Manifest[] {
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
    if (!/\.(ya?ml|json)$/.test(name)) return [];
    const text = readText(entry);
    if (looksLikeManifests(text)) return parseFile(text, entry.name);
    notes.push(`${entry.name} has no Kubernetes objects`);
    return [];
  });
}

/** The objects of the file that kustomize names as an origin, if that is a local one. */
function originalsIn(file: Location): Manifest[] {
  try {
    return parseFile(readText(file), file.name);
  } catch (error) {
    if (error instanceof InputError) return [];
    throw error;
  }
}

async function buildKustomization(directory: Location, workspace: Workspace): Promise<Manifest[]> {
  const command = workspace.which("kustomize") ? ["kustomize", "build"] : ["kubectl", "kustomize"];
  if (!workspace.which(command[0]!))
    throw new InputError(`${directory.name} is a kustomization, which needs kustomize or kubectl`);
  // A kustomization around the user's asks for the file of each object.
  const wrapper = realpathSync(workspace.newDirectory());
  const real = realpathSync(directory.path);
  const kustomization = {
    resources: [relative(wrapper, real)],
    buildMetadata: ["originAnnotations"],
  };
  writeFileSync(join(wrapper, "kustomization.yaml"), JSON.stringify(kustomization));
  let built = await workspace.run([...command, wrapper]);
  // The errors of a direct build do not mention the wrapper.
  if (built.code !== 0) built = await workspace.run([...command, directory.path]);
  if (built.code !== 0) {
    const message = built.stderr.slice(Math.max(0, built.stderr.search(/^error: /im))).trim();
    // kustomize quotes the literals of a secretGenerator.
    const cause = message
      .replace(/^error: /i, "")
      .replace(/(?<=loading KV pairs: )(?!.*no such file).*/s, "a generator has an invalid source");
    throw new InputError(`${directory.name}: ${cause}`);
  }
  const originals = new Map<string, Manifest[]>();
  return parseFile(built.stdout, directory.name).map(({ object }) => {
    const { [ORIGIN_ANNOTATION]: origin = "", ...annotations } = object.metadata.annotations ?? {};
    const hasAnnotations = Object.keys(annotations).length > 0;
    object.metadata.annotations = hasAnnotations ? annotations : undefined;
    const path = /^repo: /m.test(origin)
      ? undefined
      : /^(?:path|configuredIn): (.*)/m.exec(origin)?.[1];
    if (!path) return { object, file: directory.name };
    const source = below({ ...directory, path: real }, relative(real, join(wrapper, path)));
    if (!originals.has(source.path)) originals.set(source.path, originalsIn(source));
    // The name may have got a prefix and a suffix.
    const nameOf = (manifest: Manifest): string => manifest.object.metadata.name ?? "";
    const [original] = originals
      .get(source.path)!
      .filter(
        (each) => each.object.kind === object.kind && object.metadata.name?.includes(nameOf(each)),
      )
      .sort((a, b) => nameOf(b).length - nameOf(a).length);
    return { object, file: source.name, document: original?.document };
  });
}

/** @param notes gets the files of a directory that were left out */
export async function readManifests(
  location: Location,
  workspace: Workspace,
  notes: string[],
): Promise<Manifest[]> {
  if (isKustomization(location.path)) return buildKustomization(location, workspace);
  if (statSync(location.path).isDirectory()) return readDirectory(location, notes, new Set());
  return parseFile(readText(location), location.name);
}
