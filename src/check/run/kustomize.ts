// Builds a kustomization with the user's kustomize, and finds the file of each object.
import { cpSync, existsSync, realpathSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { parseDocuments } from "../../api/config/documents.ts";
import { textsAt } from "../../api/rules/references/references.ts";
import { BrokenInput, InputError, type Manifest } from "../model/manifest.ts";
import { parseFile } from "../plan/parse.ts";
import { redactHelm } from "../report/redact.ts";
import { below, type Location, readText } from "./files.ts";
import type { Workspace } from "./workspace.ts";

const ORIGIN_ANNOTATION = "config.kubernetes.io/origin";

/** Older versions of kustomize ask for Helm's version with a flag of Helm 2, and refuse Helm 4. */
const HELM_SHIM = '#!/bin/sh\n[ "$1" = version ] && echo v3.0.0 || exec helm "$@"\n';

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

/** The local files and directories that a kustomization names. */
export function pathsIn(directory: Location): Location[] {
  const kustomization = readKustomization(directory);
  return pathFields
    .flatMap((field) => textsAt(kustomization, field))
    .filter((path) => !/[:?\n]/.test(path))
    .map((path) => below(directory, path.replace(/^.*=|\/+$/g, "")));
}

/** kustomize downloads charts into the kustomization's directory, so it gets a copy. */
function copyTo(root: string, location: Location, visited = new Set<string>()): string {
  const copy = join(root, location.path);
  if (visited.has(copy) || !existsSync(location.path)) return copy;
  visited.add(copy);
  const filter = (path: string): boolean => !path.endsWith("/.git");
  cpSync(location.path, copy, { recursive: true, dereference: true, force: false, filter });
  if (isKustomization(location.path))
    for (const each of pathsIn(location)) copyTo(root, each, visited);
  return copy;
}

function failureOf({ name }: Location, stderr: string): InputError {
  const message = stderr.slice(Math.max(0, stderr.search(/^error: /im))).trim();
  // kustomize quotes the literals of a secretGenerator.
  const cause = redactHelm(message, [])
    .replace(/^error: /i, "")
    .replace(/: unable to run: .*/s, "")
    .replace(/(?<=loading KV pairs: )(?!.*no such file).*/s, "a generator has an invalid source");
  const isDownload = /\b(https?|oci|ssh):\/\/|git fetch| pull --untar/.test(message);
  return isDownload
    ? new InputError(`${name}: a download failed: ${cause.trim()}`)
    : new BrokenInput(`${name}: ${cause.trim()}`);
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

function buildWithHelm(directory: Location, workspace: Workspace): Promise<Manifest[]> {
  if (!workspace.which("helm"))
    throw new InputError(`${directory.name} has helmCharts, which need helm`);
  const shim = join(workspace.newDirectory(), "helm");
  writeFileSync(shim, HELM_SHIM, { mode: 0o755 });
  const copy = { ...directory, path: copyTo(workspace.newDirectory(), directory) };
  return buildKustomization(copy, workspace, ["--enable-helm", `--helm-command=${shim}`]);
}

export async function buildKustomization(
  directory: Location,
  workspace: Workspace,
  flags: readonly string[] = [],
): Promise<Manifest[]> {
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
  let built = await workspace.run([...command, ...flags, wrapper]);
  if (flags.length === 0 && built.stderr.includes("--enable-helm"))
    return buildWithHelm({ ...directory, path: real }, workspace);
  // The errors of a direct build do not mention the wrapper.
  if (built.code !== 0) built = await workspace.run([...command, ...flags, directory.path]);
  if (built.code !== 0) throw failureOf(directory, built.stderr);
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
