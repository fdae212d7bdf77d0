// Converts what earlier releases have left in a data directory to today's record. Nothing else
// knows their files.

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { SPEC_FILES_DIR } from "../../components/model/paths.ts";
import { readText } from "../../platform/files.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { WORKING_FILES_DIR } from "./layout.ts";
import type { ClusterSpec } from "./spec.ts";
import { specToValues } from "./spec-values.ts";
import { tryReadDir, tryReadJson } from "./state-dir.ts";
import { addonsToCleanUp, beginTrial, withOperation, withoutOperation } from "./transitions.ts";

/** The record of a change in 0.6.0 and 0.7.0. */
interface Journal {
  version: 1;
  earlier: ClusterFile;
  attempted: ClusterSpec;
}

const REJECTION_SUFFIX = ".rejected";

const journalFile = (dataDir: string): string => join(dataDir, WORKING_FILES_DIR, "journal.json");
/** The journal's name from its undo until the next successful start. */
const undoneFile = (dataDir: string): string => join(dataDir, WORKING_FILES_DIR, "undone.json");
const startingFile = ({ runDir }: ClusterFile): string => join(runDir, "starting.json");

const rejectionNames = (dataDir: string): string[] =>
  tryReadDir(join(dataDir, SPEC_FILES_DIR)).filter((name) => name.endsWith(REJECTION_SUFFIX));

/** A kind cluster of 0.2.0 (before format 7) lacks the setting that kind clusters have since then. */
function convertEarlyKind(record: ClusterFile): ClusterFile {
  const { format, contextPrefix, isolateNodes, systemPods, server } = record;
  const isEarlyKind = format < 7 && contextPrefix === "kind" && isolateNodes && systemPods;
  // A new cluster has an early format too, until its first start.
  return isEarlyKind && server !== undefined ? { ...record, kindAddons: true } : record;
}

function convertFirstRequest(stored: ClusterFile & { firstRequest?: string }): ClusterFile {
  const { firstRequest: request, ...record } = stored;
  // An earlier release that finishes the creation keeps the operation, which it does not know.
  if (record.server !== undefined) return withoutOperation(record, "create");
  return request === undefined ? record : withOperation(record, { kind: "create", request });
}

function convertJournal(record: ClusterFile, dataDir: string): ClusterFile {
  const journal = tryReadJson<Journal>(journalFile(dataDir));
  // The journal does not say which process has written it.
  if (journal) return beginTrial(record, journal.earlier, journal.attempted, 0);
  const undone = tryReadJson<Journal>(undoneFile(dataDir));
  return undone ? { ...record, undoneAddons: addonsToCleanUp(undone.attempted) } : record;
}

function convertStart(record: ClusterFile): ClusterFile {
  const { pid } = record;
  const starting = pid && tryReadJson<ClusterFile>(startingFile(record));
  if (!starting || starting.pid !== pid) return record;
  return { ...record, attempted: { startedBy: pid, settings: specToValues(starting) } };
}

/** Each file has the digest of an edit, and the word "deferred" if it was not rejected. */
function convertRejections(record: ClusterFile, dataDir: string): ClusterFile {
  const names = rejectionNames(dataDir);
  if (names.length === 0) return record;
  const ignoredEdits = { ...record.ignoredEdits };
  for (const name of names) {
    const [digest, mark] = readText(join(dataDir, SPEC_FILES_DIR, name))?.split(" ") ?? [];
    const copy = name.slice(0, -REJECTION_SUFFIX.length);
    // The copy of a user's file may have such a name too.
    if (digest && /^[0-9a-f]{64}$/.test(digest))
      ignoredEdits[copy] = { digest, isDeferred: mark === "deferred" };
  }
  return { ...record, ignoredEdits };
}

/** Changes no file, so it also serves commands that only read. */
export function convertRecord(stored: ClusterFile, dataDir: string): ClusterFile {
  const record = convertFirstRequest(convertEarlyKind(stored));
  return convertRejections(convertStart(convertJournal(record, dataDir)), dataDir);
}

/** Call it once the result of `convertRecord` is stored. */
export function removeConvertedFiles(record: ClusterFile, dataDir: string): void {
  const rejections = Object.keys(record.ignoredEdits ?? {}).map((copy) =>
    join(dataDir, SPEC_FILES_DIR, copy + REJECTION_SUFFIX),
  );
  for (const file of [
    journalFile(dataDir),
    undoneFile(dataDir),
    startingFile(record),
    ...rejections,
  ])
    if (existsSync(file)) rmSync(file, { force: true });
}
