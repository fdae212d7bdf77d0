// Builds a kustomization with the user's kustomize, and finds the file of each object.

import { realpathSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { BrokenInput, InputError, type Manifest } from "../model/manifest.ts";
import { listOf, type Problem } from "../model/problem.ts";
import { toolOf } from "../plan/gitops.ts";
import { parseFile } from "../plan/parse.ts";
import { redactHelm } from "../report/redact.ts";
import { below, type Location, readText, repositoryOf } from "./files.ts";
import { KustomizationCopy, originalPathOf } from "./kustomization.ts";
import type { Workspace } from "./workspace.ts";

const ORIGIN_ANNOTATION = "config.kubernetes.io/origin";

/**
 * Stands between kustomize and Helm. A kustomization chooses Helm's directories, which have its
 * plugins, and some of its arguments, so the shim resets the former and checks the latter.
 * Older versions of kustomize ask for Helm's version with a flag of Helm 2, and refuse Helm 4.
 */
const HELM_SHIM = `#!/bin/sh
[ "$1" = version ] && echo v3.0.0 && exit
refuse() { echo "Error: helmCharts may not pass $1 to Helm" >&2; exit 1; }
home=$(dirname "$0")
for argument; do
  case $argument in
    -f | --values | --namespace | --name-template | --generate-name | --api-versions) ;;
    --kube-version | --include-crds | --skip-tests | --no-hooks | --debug | --devel) ;;
    --untar | --untardir | --repo | --version) ;;
    -* | ../* | */../* | */.. | *,/*) refuse "$argument" ;;
    "$TMPDIR"/* | "$(dirname "$home")"/*) ;;
    /*) refuse "$argument" ;;
  esac
done
cd "$home" && HELM_CONFIG_HOME=$home HELM_CACHE_HOME=$home HELM_DATA_HOME=$home exec helm "$@"
`;

/** kustomize's errors for helmCharts, and for a file above a kustomization's directory. */
const NEEDS_COPY = /--enable-helm|is not in or below/;

/** The line at which kustomize's warnings end and its error begins. */
const ERROR_PREFIX = /^error: /im;
/** The end of an error of Helm, with its command line and environment. */
const HELM_COMMAND = /: unable to run: .*/s;
/** The cause of a generator's error. Unless a file is missing, it quotes a Secret's literals. */
const GENERATOR_SOURCE = /(?<=loading KV pairs: )(?!.*no such file).*/s;
/** What an error has if a remote base or a chart could not be fetched. */
const DOWNLOAD = /\b(https?|oci|ssh):\/\/|git fetch| pull --untar/;

function failureOf({ name }: Location, stderr: string): InputError {
  const message = stderr.slice(Math.max(0, stderr.search(ERROR_PREFIX))).trim();
  const cause = redactHelm(message, [])
    .replace(ERROR_PREFIX, "")
    .replace(HELM_COMMAND, "")
    .replace(GENERATOR_SOURCE, "a generator has an invalid source");
  return DOWNLOAD.test(message)
    ? new InputError(`${name}: a download failed: ${cause.trim()}`)
    : new BrokenInput(`${name}: ${cause.trim()}`);
}

/** An origin is YAML: `path` for a file, `configuredIn` for a generator, and `repo` if remote. */
const localPathOf = (origin: string): string | undefined =>
  /^repo: /m.test(origin) ? undefined : /^(?:path|configuredIn): (.*)/m.exec(origin)?.[1];

/** The objects of the file that kustomize names as an origin, if that is a local one. */
function originalsIn(file: Location): Manifest[] {
  try {
    return parseFile(readText(file), file.name);
  } catch (error) {
    if (error instanceof InputError) return [];
    throw error;
  }
}

/** kustomize downloads charts into the kustomization's directory, so it gets a copy. */
async function buildCopy(
  directory: Location,
  workspace: Workspace,
  notes: Problem[],
): Promise<Manifest[]> {
  const shim = join(realpathSync(workspace.newDirectory()), "helm");
  writeFileSync(shim, HELM_SHIM, { mode: 0o755 });
  // A base from Git is a copy already.
  const boundary = isWithin(directory.path, workspace.root)
    ? workspace.root
    : repositoryOf(directory.path);
  const copy = new KustomizationCopy(realpathSync(workspace.newDirectory()), boundary);
  const path = copy.add(directory);
  const outer = copy.adoptOuterFiles(boundary === "/" ? realpathSync(workspace.cwd) : boundary);
  const manifests = await buildKustomization({ ...directory, path }, workspace, notes, [
    "--enable-helm",
    `--helm-command=${shim}`,
  ]);
  const tool = toolOf(manifests);
  if (outer.length === 0 || tool === "Flux") return manifests;
  const message = `kubectl and Argo CD refuse a file above its kustomization's directory, which only Flux reads: ${listOf(outer)}`;
  if (tool) throw new BrokenInput(`${directory.name}: ${message}`);
  notes.push({ severity: "warning", place: { file: directory.name }, message });
  return manifests;
}

export async function buildKustomization(
  directory: Location,
  workspace: Workspace,
  notes: Problem[],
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
  if (built.stderr.includes("--enable-helm") && !workspace.which("helm"))
    throw new InputError(`${directory.name} has helmCharts, which need helm`);
  if (flags.length === 0 && NEEDS_COPY.test(built.stderr))
    return buildCopy({ ...directory, path: real }, workspace, notes);
  // The errors of a direct build do not mention the wrapper.
  if (built.code !== 0) built = await workspace.run([...command, ...flags, directory.path]);
  if (built.code !== 0) throw failureOf(directory, built.stderr);
  const originals = new Map<string, Manifest[]>();
  return parseFile(built.stdout, directory.name).map(({ object }) => {
    const { [ORIGIN_ANNOTATION]: origin = "", ...annotations } = object.metadata.annotations ?? {};
    const hasAnnotations = Object.keys(annotations).length > 0;
    object.metadata.annotations = hasAnnotations ? annotations : undefined;
    const path = localPathOf(origin);
    if (!path) return { object, file: directory.name };
    const source = below(
      { ...directory, path: real },
      originalPathOf(relative(real, join(wrapper, path))),
    );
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
