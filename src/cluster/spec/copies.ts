// The copies of the files that a ClusterSpec names. A copy has the content that the cluster runs with.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import {
  copyNameOf,
  copyOf,
  digestOf,
  FILE_FIELD,
  type IgnoredEdit,
  type IgnoredEdits,
  ignoredEditOf,
  isRejected,
  onMachine,
  originalOf,
  SPEC_FILES_DIR,
  type SpecDir,
} from "../../components/model/paths.ts";
import { writeDurable } from "../../platform/files.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import type { SpecSettings } from "../model/spec.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { pathsOf } from "./files.ts";

/** Returns a warning for each input file whose copy is used instead. */
export async function copyWarnings(spec: SpecSettings, dir: SpecDir): Promise<string[]> {
  return (await pathsOf(spec, "input")).flatMap((path) => {
    const original = resolve(dir.path, path);
    const copy = copyOf(path, dir.path);
    if (!existsSync(copy)) return [];
    const instead = `using the copy from an earlier start, ${copy}`;
    if (!existsSync(original)) return `${original} is missing; ${instead}`;
    if (!isRejected(path, dir)) return [];
    return `${original} has an edit that was not applied; ${instead}. To try the file again, repeat its argument`;
  });
}

export function differsFromCopy(path: string, dataDir: string): boolean {
  const copied = digestOf(copyOf(path, dataDir));
  const original = copied && digestOf(originalOf(path, dataDir));
  return original !== undefined && original !== copied;
}

/** Whether the next start would read other content than the last one copied. */
export const isEdited = (path: string, dir: SpecDir): boolean =>
  differsFromCopy(path, dir.path) && !isRejected(path, dir);

export const editedInputs = async (spec: SpecSettings, dir: SpecDir): Promise<string[]> =>
  (await pathsOf(spec, "input")).filter((path) => isEdited(path, dir));

function wasStartedWithCopy(recorded: IgnoredEdits | undefined, path: string): boolean {
  const edit = recorded?.[copyNameOf(path)];
  return edit !== undefined && !edit.isAfterStart;
}

/**
 * The input files that running components need a restart to read: the edited ones, and those whose
 * copy they were started with. A component that watches the copy never sees the original change.
 */
export async function inputsToReread(
  spec: SpecSettings,
  dir: SpecDir,
  recorded: IgnoredEdits | undefined,
): Promise<string[]> {
  return (await pathsOf(spec, "input")).filter(
    (path) =>
      isEdited(path, dir) ||
      (wasStartedWithCopy(recorded, path) && existsSync(originalOf(path, dir.path))),
  );
}

/** A kubeconfig or an admission configuration names files beside the original, not the copy. */
export const withAbsoluteReferences = (text: string, originalDir: string): string =>
  text.replace(FILE_FIELD, (field, named: string) => {
    const absolute = resolve(originalDir, named);
    if (isAbsolute(named) || !existsSync(onMachine(absolute))) return field;
    return field.slice(0, -named.length) + absolute;
  });

function makeReferencesAbsolute(copy: string, originalDir: string): void {
  if (!statSync(copy).isFile()) return;
  const text = readFileSync(copy, "utf8");
  const next = withAbsoluteReferences(text, originalDir);
  if (next !== text) writeDurable(copy, next, 0o600);
}

/** Components reload certificates while they run, so a copy may have an expired one. */
const isCertificateOrKey = (file: string): boolean =>
  statSync(file).isFile() && /^-----BEGIN /m.test(readFileSync(file, "utf8"));

export const isReadInPlace = async (spec: SpecSettings, file: string): Promise<boolean> =>
  (await distributionOf(spec)).settings.isReadInPlace(file);

/** Makes the copy of an edited file fit to be read in its place. The user's file stays as it is. */
function ignoreEdit(path: string, dataDir: string, isDeferred: boolean): IgnoredEdit {
  makeReferencesAbsolute(copyOf(path, dataDir), dirname(resolve(dataDir, path)));
  return { digest: digestOf(originalOf(path, dataDir))!, isDeferred };
}

/**
 * Why a cluster starts, which decides about the edits that no request names:
 * - "request" applies them, unless they were rejected.
 * - "crash" defers them, because no user has asked for the start.
 * - "restore" rejects them: the backup may need other keys than today's.
 * - "fallback" rejects them, after they have failed.
 */
export type Occasion = "request" | "crash" | "restore" | "fallback";

async function editToIgnore(
  spec: SpecSettings,
  path: string,
  dir: SpecDir,
  occasion: Occasion,
): Promise<IgnoredEdit | undefined> {
  const earlier = isRejected(path, dir) ? ignoredEditOf(path, dir) : undefined;
  if (earlier && (!earlier.isDeferred || occasion === "crash"))
    return { digest: earlier.digest, isDeferred: earlier.isDeferred };
  if (occasion === "request" || !differsFromCopy(path, dir.path)) return undefined;
  if (occasion === "fallback") return ignoreEdit(path, dir.path, false);
  if (await isReadInPlace(spec, resolve(dir.path, path))) return undefined;
  if (occasion === "restore") return ignoreEdit(path, dir.path, false);
  return isCertificateOrKey(originalOf(path, dir.path))
    ? undefined
    : ignoreEdit(path, dir.path, true);
}

/**
 * The edits that a start leaves out. Nothing records them yet.
 * @param named the files whose edits are tried in any case
 */
export async function editsToIgnore(
  spec: SpecSettings,
  dir: SpecDir,
  occasion: Occasion,
  named: readonly string[] = [],
): Promise<IgnoredEdits | undefined> {
  const edits: Record<string, IgnoredEdit> = {};
  for (const path of await pathsOf(spec, "input")) {
    const edit = !named.includes(path) && (await editToIgnore(spec, path, dir, occasion));
    if (edit) edits[copyNameOf(path)] = edit;
  }
  return Object.keys(edits).length > 0 ? edits : undefined;
}

/** Makes the cluster use the copies of these files, until they change again or a request names them. */
export function rejectEdits(dir: DataDir, paths: readonly string[]): void {
  const recorded = dir.read()?.ignoredEdits;
  const entries = paths
    .filter((path) => differsFromCopy(path, dir.path))
    .map((path) => [
      copyNameOf(path),
      { ...ignoreEdit(path, dir.path, false), isAfterStart: !wasStartedWithCopy(recorded, path) },
    ]);
  if (entries.length > 0) recordIgnoredEdits(dir, Object.fromEntries(entries));
}

export function recordIgnoredEdits(dir: DataDir, edits: IgnoredEdits): void {
  dir.update((record) => ({ ...record, ignoredEdits: { ...record.ignoredEdits, ...edits } }));
}

/** Makes `to` equal to a file or a directory, durably. Does nothing if `from` is neither. */
export function copyDurably(from: string, to: string): void {
  const digest = digestOf(from);
  if (digest === undefined || digest === digestOf(to)) return;
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 });
  if (statSync(from).isFile()) return writeDurable(to, readFileSync(from), 0o600);
  rmSync(to, { recursive: true, force: true });
  mkdirSync(to, { mode: 0o700 });
  for (const name of readdirSync(from)) copyDurably(join(from, name), join(to, name));
}

/** Copies the spec's input files into the data directory, except for rejected edits. */
export async function copyInputs(
  spec: SpecSettings,
  dir: SpecDir,
  except: readonly string[] = [],
): Promise<void> {
  for (const path of await pathsOf(spec, "input"))
    if (!except.includes(path) && !isRejected(path, dir))
      copyDurably(originalOf(path, dir.path), copyOf(path, dir.path));
  await copyNamedFiles(spec, dir.path);
}

/** Copies the files that the input files name in turn. The copy of one that is gone stays. */
export async function copyNamedFiles(spec: SpecSettings, dataDir: string): Promise<void> {
  const inputs = await pathsOf(spec, "input");
  if (inputs.length === 0) return;
  const { namedFilesOf } = await import("./named-files.ts");
  const ofInputs = inputs.map((path) => copyOf(path, dataDir));
  for (const { original, copy } of namedFilesOf(inputs, dataDir))
    if (!ofInputs.includes(copy)) copyDurably(original, copy);
}

/** Deletes the copies of files that the spec no longer names. */
export async function pruneCopies(spec: SpecSettings, dataDir: string): Promise<void> {
  const dir = join(dataDir, SPEC_FILES_DIR);
  const inputs = await pathsOf(spec, "input");
  if (inputs.length === 0) return rmSync(dir, { recursive: true, force: true });
  const { namedFilesOf } = await import("./named-files.ts");
  const named = Array.from(namedFilesOf(inputs, dataDir), ({ copy }) => basename(copy));
  const needed = [...inputs.map(copyNameOf), ...named];
  for (const name of tryReadDir(dir))
    if (!needed.includes(name)) rmSync(join(dir, name), { recursive: true });
}
