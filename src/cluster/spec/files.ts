// The paths in a ClusterSpec, and the copies of the files that they name.
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, join, resolve } from "node:path";
import { writeDurable } from "../../platform/files.ts";
import type { ComponentFlags } from "../components/model/arguments.ts";
import {
  mapPaths,
  type PathUse,
  SPEC_FILES_DIR,
  specFileCopyPath,
} from "../components/model/paths.ts";
import type { ClusterSpec, SettingKey, SpecSettings } from "../model/spec.ts";
import { specSettings } from "../model/spec.ts";

const components: Readonly<Record<string, () => Promise<ComponentFlags>>> = {
  apiServerArgs: async () => (await import("../components/apiserver/flags.ts")).apiServerFlags,
  controllerManagerArgs: async () =>
    (await import("../components/controller-manager.ts")).controllerManagerFlags,
  schedulerArgs: async () => (await import("../components/scheduler.ts")).schedulerFlags,
  kubeletArgs: async () => (await import("../components/kubelet.ts")).kubeletFlags,
  proxyArgs: async () => (await import("../components/proxy.ts")).proxyFlags,
};

/**
 * Applies `replace` to every path in the spec. A setting marked `isPath` is treated as an "output",
 * so its files are not copied.
 */
export async function mapSpecPaths<S extends SpecSettings>(
  spec: S,
  replace: (path: string, use: PathUse) => string,
): Promise<S> {
  const entries = Object.entries(spec).map(async ([key, value]: [string, unknown]) => {
    if (specSettings[key as SettingKey]?.isPath && value)
      return [key, replace(value as string, "output")];
    if (key === "nodeMounts")
      return [
        key,
        spec.nodeMounts?.map((mount) => ({ ...mount, hostPath: replace(mount.hostPath, "node") })),
      ];
    const load = components[key];
    return [
      key,
      load && Array.isArray(value) && value.length > 0
        ? mapPaths(await load(), value, replace)
        : value,
    ];
  });
  return Object.fromEntries(await Promise.all(entries)) as S;
}

/** The spec's paths that have one of these uses. */
export async function pathsOf(spec: SpecSettings, ...uses: PathUse[]): Promise<string[]> {
  const paths: string[] = [];
  await mapSpecPaths(spec, (path, use) => {
    if (uses.includes(use)) paths.push(path);
    return path;
  });
  return paths;
}

/**
 * Returns a warning for each input file that is missing, and whose saved copy will be used instead.
 */
export async function missingInputWarnings(spec: ClusterSpec, dataDir: string): Promise<string[]> {
  return (await pathsOf(spec, "input"))
    .map((path) => [resolve(dataDir, path), join(dataDir, specFileCopyPath(path))] as const)
    .filter(([original, copy]) => !existsSync(original) && existsSync(copy))
    .map(
      ([original, copy]) => `${original} is missing; using the copy from an earlier start, ${copy}`,
    );
}

/** The input files that were edited since the last start copied them. */
export async function changedInputs(spec: SpecSettings, dataDir: string): Promise<string[]> {
  const contentOf = (file: string): Buffer | undefined =>
    statSync(file, { throwIfNoEntry: false })?.isFile() ? readFileSync(file) : undefined;
  return (await pathsOf(spec, "input")).filter((path) => {
    const original = contentOf(resolve(dataDir, path));
    const copied = contentOf(join(dataDir, specFileCopyPath(path)));
    return original && copied && !original.equals(copied);
  });
}

/**
 * Copies the spec's input files into the data directory, and deletes copies of files that the spec
 * no longer references.
 */
export async function copyInputs(spec: ClusterSpec, dataDir: string): Promise<void> {
  const inputs = await pathsOf(spec, "input");
  const dir = join(dataDir, SPEC_FILES_DIR);
  if (inputs.length === 0) return rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  for (const path of inputs) copy(resolve(dataDir, path), join(dataDir, specFileCopyPath(path)));
  const neededCopies = new Set(inputs.map((path) => basename(specFileCopyPath(path))));
  for (const name of readdirSync(dir))
    if (!neededCopies.has(name)) rmSync(join(dir, name), { recursive: true });
}

/** Updates the copy of an input file, if it has one. */
export function refreshCopy(path: string, dataDir: string): void {
  const to = join(dataDir, specFileCopyPath(path));
  if (existsSync(to)) copy(resolve(dataDir, path), to);
}

function copy(from: string, to: string): void {
  const source = statSync(from, { throwIfNoEntry: false });
  if (source?.isDirectory()) {
    rmSync(to, { recursive: true, force: true });
    cpSync(from, to, { recursive: true, dereference: true });
  } else if (source?.isFile()) {
    const content = readFileSync(from);
    if (!existsSync(to) || !content.equals(readFileSync(to))) writeDurable(to, content, 0o600);
  }
}
