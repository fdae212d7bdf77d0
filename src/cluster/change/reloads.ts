// Keeps the copies of the API server's files true while it runs.

import { existsSync } from "node:fs";
import { interceptReloads } from "../../apiserver/model/config-reloader.ts";
import { checkedKeyFiles } from "../../components/apiserver/encryption-flags.ts";
import { copyOf, originalOf } from "../../components/model/paths.ts";
import { writeDurable } from "../../platform/files.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { userEncryptionConfig } from "../model/spec.ts";
import { deferEdits, retryEdit } from "../spec/copies.ts";
import { pathsOf } from "../spec/files.ts";
import { checkKeyChange } from "./journal.ts";

/** Call it in the API server's process, before that reads its files. */
export async function guardApiServerFiles(dir: DataDir, cluster: ClusterFile): Promise<void> {
  const keys = userEncryptionConfig(cluster);
  if (keys && existsSync(copyOf(keys, dir.path)))
    checkedKeyFiles.set(originalOf(keys, dir.path), copyOf(keys, dir.path));
  // Nothing has checked an edit since the main process started, and a replica restarts without it.
  await deferEdits(cluster, dir.path);
  for (const path of await pathsOf({ apiServerArgs: cluster.apiServerArgs }, "input"))
    interceptReloads(originalOf(path, dir.path), async (text, apply) => {
      retryEdit(path, dir.path);
      if (path === keys) await checkKeyChange(dir, cluster, cluster);
      await apply(text);
      writeDurable(copyOf(path, dir.path), text, 0o600);
    });
}
