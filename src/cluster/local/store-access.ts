// Who may use a store whose data belongs to a local cluster, whichever command has opened it.

import { randomBytes } from "node:crypto";
import { existsSync, statSync, writeFileSync } from "node:fs";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import type { AccessPolicy } from "../../store/server/private-access.ts";
import { DataDir } from "../model/data-dir.ts";
import { hasLocalCluster, privateMarkerOf } from "../model/local-cluster.ts";
import { ignoreSystemError } from "../model/state-dir.ts";
import { say } from "./parts.ts";

/** @param path the local cluster's directory */
export function storeAccess(
  path: string,
  dataDir: string,
  origins: readonly string[],
): AccessPolicy {
  const dir = new DataDir(path);
  const wasClosed = existsSync(privateMarkerOf(dataDir));
  let hasMovedKeys = false;
  return {
    users: [0, process.getuid!(), statSync(existsSync(path) ? path : dataDir).uid],
    origins,
    isClosed() {
      if (wasClosed) return true;
      if (!hasLocalCluster(path)) return false;
      try {
        writeFileSync(privateMarkerOf(dataDir), "");
      } catch (error) {
        // The store must also close on a full disk.
        ignoreSystemError(error);
      }
      return true;
    },
    // A stranger could leave a Pod below /registry for the cluster that comes later. So that
    // cluster gets a prefix that nobody can guess. Its CA is created under the same lock.
    admitStranger() {
      if (hasMovedKeys || !existsSync(dir.file("cluster.json"))) return true;
      using lock = tryLockDirectory(path);
      if (!lock || hasLocalCluster(path)) return false;
      dir.set({ storePrefix: `/kubun-${randomBytes(8).toString("hex")}` });
      say(
        "A web page or another user has called this store, so a local cluster will not use /registry.",
      );
      hasMovedKeys = true;
      return true;
    },
  };
}
