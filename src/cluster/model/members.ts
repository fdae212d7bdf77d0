// The directories of the etcd members in a cluster's data directory.
import { existsSync } from "node:fs";
import { lockDirectory } from "../../store/wal/lock.ts";
import type { DataDir } from "./data-dir.ts";
import { readableNames } from "./state-dir.ts";

export function memberDirs(dir: DataDir): string[] {
  const replicas = readableNames(dir.path).filter((name) => /^control-plane\d+$/.test(name));
  return [dir.file("etcd"), ...replicas.map((name) => dir.file(name, "etcd"))].filter((member) => existsSync(member));
}

/** Keeps the members from starting. Throws DirectoryLocked if one runs. */
export function lockMembers(dirs: readonly string[]): Disposable {
  using locks = new DisposableStack();
  for (const member of dirs) locks.adopt(lockDirectory(member), (lock) => lock.release());
  return locks.move();
}
