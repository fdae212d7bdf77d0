// The copies of the files that a ClusterSpec names. A copy has the content that the cluster runs with.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";
import {
  copyOf,
  digestOf,
  FILE_FIELD,
  isRejected,
  onMachine,
  originalOf,
  rejectionFileOf,
  SPEC_FILES_DIR,
} from "../../components/model/paths.ts";
import { readText, writeDurable } from "../../platform/files.ts";
import { distributionOf } from "../model/distribution.ts";
import type { SpecSettings } from "../model/spec.ts";
import { tryReadDir } from "../model/state-dir.ts";
import { pathsOf } from "./files.ts";

/** Returns a warning for each input file whose copy is used instead. */
export async function copyWarnings(spec: SpecSettings, dataDir: string): Promise<string[]> {
  return (await pathsOf(spec, "input")).flatMap((path) => {
    const original = resolve(dataDir, path);
    const copy = copyOf(path, dataDir);
    if (!existsSync(copy)) return [];
    const instead = `using the copy from an earlier start, ${copy}`;
    if (!existsSync(original)) return `${original} is missing; ${instead}`;
    if (!isRejected(path, dataDir)) return [];
    return `${original} has an edit that was not applied; ${instead}. To try the file again, repeat its argument`;
  });
}

/** Whether the next start would read other content than the last one copied. */
export function isEdited(path: string, dataDir: string): boolean {
  const copied = digestOf(copyOf(path, dataDir));
  const original = copied && digestOf(originalOf(path, dataDir));
  return original !== undefined && original !== copied && !isRejected(path, dataDir);
}

export const editedInputs = async (spec: SpecSettings, dataDir: string): Promise<string[]> =>
  (await pathsOf(spec, "input")).filter((path) => isEdited(path, dataDir));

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

/**
 * Makes the cluster use the copy of an edited file, until the file changes again or `retryEdit` is
 * called. The user's file stays as it is.
 */
export function rejectEdit(path: string, dataDir: string, mark = ""): void {
  // An edit that is only deferred can still be rejected.
  if (!isEdited(path, dataDir) && !isRejected(path, dataDir)) return;
  makeReferencesAbsolute(copyOf(path, dataDir), dirname(resolve(dataDir, path)));
  writeDurable(
    rejectionFileOf(path, dataDir),
    `${digestOf(originalOf(path, dataDir))}${mark}`,
    0o600,
  );
}

export const retryEdit = (path: string, dataDir: string): void =>
  rmSync(rejectionFileOf(path, dataDir), { force: true });

/** Marks a rejection that lasts only until a user starts the cluster. */
const DEFERRED = " deferred";

/** Components reload certificates while they run, so a copy may have an expired one. */
const isCertificateOrKey = (file: string): boolean =>
  statSync(file).isFile() && /^-----BEGIN /m.test(readFileSync(file, "utf8"));

export const isReadInPlace = async (spec: SpecSettings, file: string): Promise<boolean> =>
  (await distributionOf(spec)).settings.isReadInPlace(file);

/** Keeps a restart that no user has asked for, as after a crash, from applying edits. */
export async function deferEdits(spec: SpecSettings, dataDir: string): Promise<void> {
  for (const path of await editedInputs(spec, dataDir))
    if (
      !isCertificateOrKey(originalOf(path, dataDir)) &&
      !(await isReadInPlace(spec, resolve(dataDir, path)))
    )
      rejectEdit(path, dataDir, DEFERRED);
}

export const deferredInputs = async (spec: SpecSettings, dataDir: string): Promise<string[]> =>
  (await pathsOf(spec, "input")).filter((path) =>
    readText(rejectionFileOf(path, dataDir))?.endsWith(DEFERRED),
  );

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
  dataDir: string,
  except: readonly string[] = [],
): Promise<void> {
  for (const path of await pathsOf(spec, "input")) {
    if (isRejected(path, dataDir)) continue;
    if (!except.includes(path)) copyDurably(originalOf(path, dataDir), copyOf(path, dataDir));
    retryEdit(path, dataDir);
  }
}

/** Deletes the copies of files that the spec no longer names. */
export async function pruneCopies(spec: SpecSettings, dataDir: string): Promise<void> {
  const dir = join(dataDir, SPEC_FILES_DIR);
  const inputs = await pathsOf(spec, "input");
  if (inputs.length === 0) return rmSync(dir, { recursive: true, force: true });
  const needed = inputs.flatMap((path) => [copyOf(path, dataDir), rejectionFileOf(path, dataDir)]);
  for (const name of tryReadDir(dir))
    if (!needed.includes(join(dir, name))) rmSync(join(dir, name), { recursive: true });
}
