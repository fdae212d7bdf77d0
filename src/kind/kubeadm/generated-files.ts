// Writes kubeadm's files at every start without undoing what the user has edited. A ledger beside
// them has the hash of what was last generated.
import { hash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { deepEqual } from "../../api/equal.ts";
import { readText, writeAtomic, writeDurable } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { resolveInside } from "../../runtime/images/layer.ts";

export interface NodeFile {
  path: string;
  text: string;
  mode: number;
  /**
   * What happens to a user's change:
   * - "credential": it stays until the certificate or key is renewed.
   * - "setting": it stays. The file is written again if it is deleted.
   * - "removable": a deletion stays too.
   */
  kind: "credential" | "setting" | "removable";
  /** Words, such as the node's address, that are replaced in an edited file when they change. */
  variables?: readonly string[];
}

export interface LedgerEntry {
  hash: string;
  variables: readonly string[];
  /** The hash of content that was about to be written, so that a crash does not make it an edit. */
  pendingHash?: string;
}

const LEDGER = ".kubun-generated.json";

const hashOf = (text: string): string => hash("sha256", text);

const isGenerated = (text: string, { hash, pendingHash }: LedgerEntry): boolean =>
  [hash, pendingHash].includes(hashOf(text));

const entryOf = ({ text, variables = [] }: NodeFile): LedgerEntry => ({
  hash: hashOf(text),
  variables,
});

function replaceVariables(text: string, before: readonly string[], now: readonly string[]): string {
  return before.reduce((result, word, i) => {
    const pattern = new RegExp(`(?<![\\w.])${RegExp.escape(word)}(?![\\w.])`, "g");
    return result.replace(pattern, now[i] ?? word);
  }, text);
}

/**
 * Returns what the file should contain, or undefined if it stays deleted.
 * @param current undefined if the file does not exist
 */
export function nextContent(
  file: NodeFile,
  current: string | undefined,
  last: LedgerEntry | undefined,
): string | undefined {
  if (!last) return file.text;
  if (current === undefined) return file.kind === "removable" ? undefined : file.text;
  // A power cut can leave a file empty.
  const isEdited = current !== "" && !isGenerated(current, last);
  if (!isEdited) return file.text;
  if (file.kind === "credential") return hashOf(file.text) === last.hash ? current : file.text;
  return replaceVariables(current, last.variables, file.variables ?? []);
}

const readLedger = (file: string): Record<string, LedgerEntry> =>
  JSON.parse(readText(file) || "{}");

/** The paths of the generated files that have other content now. */
export function editedFiles(root: string, ledgerDir: string): string[] {
  const ledger = readLedger(resolveInside(root, join(ledgerDir, LEDGER)));
  return Object.keys(ledger).filter((path) => {
    const current = readText(resolveInside(root, path));
    return current && !isGenerated(current, ledger[path]!);
  });
}

/**
 * Like `editedFiles`, for one file.
 * @param ledgerDir where this process finds the ledger
 */
export function isEditedText(ledgerDir: string, path: string, text: string): boolean {
  const entry = readLedger(join(ledgerDir, LEDGER))[path];
  return entry !== undefined && !isGenerated(text, entry);
}

function writeUnlessMounted(path: string, text: string, mode: number): void {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    writeAtomic(path, text, mode);
  } catch (error) {
    // The user has mounted a file of their own there.
    if ((error as NodeJS.ErrnoException).code !== "EBUSY") throw error;
  }
}

/**
 * @param root where this process sees the node's root directory
 * @param ledgerDir a directory of the node for which only this process generates files
 */
export function writeGeneratedFiles(
  root: string,
  ledgerDir: string,
  files: readonly NodeFile[],
): void {
  const ledgerFile = resolveInside(root, join(ledgerDir, LEDGER));
  const before = readLedger(ledgerFile);
  const ledger = { ...before };
  for (const file of files) {
    const path = resolveInside(root, file.path);
    const current = readText(path);
    const last = before[file.path];
    const next = nextContent(file, current, last);
    if (last && current && next === file.text && next !== current && file.kind !== "credential") {
      ledger[file.path] = { ...last, hash: hashOf(current), pendingHash: hashOf(next) };
      writeDurable(ledgerFile, JSON.stringify(ledger), 0o600);
    }
    if (next !== undefined && next !== current) writeUnlessMounted(path, next, file.mode);
    const entry = entryOf(file);
    if (next !== file.text && last?.hash !== entry.hash)
      logger("kubun").warn("The cluster's settings have changed; keeping an edited file", {
        file: file.path,
      });
    ledger[file.path] = entry;
  }
  if (deepEqual(ledger, before)) return;
  // The first ledger needs no sync: without it, all files are written again.
  const write = Object.keys(before).some((path) => !deepEqual(before[path], ledger[path]))
    ? writeDurable
    : writeAtomic;
  write(ledgerFile, JSON.stringify(ledger), 0o600);
}
