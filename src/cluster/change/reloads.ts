// Keeps the copies of the API server's files true while it runs.

import { existsSync } from "node:fs";
import { interceptReloads } from "../../apiserver/model/config-reloader.ts";
import { checkedKeyFiles } from "../../components/apiserver/encryption-flags.ts";
import { copyNameOf, copyOf, originalOf } from "../../components/model/paths.ts";
import { writeDurable } from "../../platform/files.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { userEncryptionConfig } from "../model/spec.ts";
import { editsToIgnore, recordIgnoredEdits, rejectEdits } from "../spec/copies.ts";
import { pathsOf } from "../spec/files.ts";

async function checkReloadedKeys(dir: DataDir, cluster: ClusterFile, path: string): Promise<void> {
  const { checkKeys } = await import("./keys.ts");
  try {
    await checkKeys(dir, cluster, cluster, originalOf(path, dir.path));
  } catch (error) {
    rejectEdits(dir, [path]);
    throw error;
  }
}

function forgetIgnoredEdit(dir: DataDir, path: string): void {
  dir.update((record) => {
    const { [copyNameOf(path)]: edit, ...ignoredEdits } = record.ignoredEdits ?? {};
    return edit ? { ...record, ignoredEdits } : record;
  });
}

/** Call it in the API server's process, before that reads its files. */
export async function guardApiServerFiles(dir: DataDir, cluster: ClusterFile): Promise<void> {
  const keys = userEncryptionConfig(cluster);
  if (keys && existsSync(copyOf(keys, dir.path)))
    checkedKeyFiles.set(originalOf(keys, dir.path), copyOf(keys, dir.path));
  // Nothing has checked an edit since the main process started, and a replica restarts without it.
  const deferred = await editsToIgnore(cluster, dir, "crash");
  if (deferred) recordIgnoredEdits(dir, deferred);
  for (const path of await pathsOf({ apiServerArgs: cluster.apiServerArgs }, "input"))
    interceptReloads(originalOf(path, dir.path), async (text, apply) => {
      if (path === keys) await checkReloadedKeys(dir, cluster, path);
      await apply(text);
      writeDurable(copyOf(path, dir.path), text, 0o600);
      forgetIgnoredEdit(dir, path);
    });
}
