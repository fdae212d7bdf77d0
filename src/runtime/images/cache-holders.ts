// Tells whether a node that holds leases in the layer cache still exists. Its containers outlive
// its processes, and its data directory can be deleted or moved without notice.
//
// The node keeps a random token in a file of its data directory. The cache has that file's path in
// holders/<name>, where the name is a hash of the path and the token. The node exists while the two
// agree. It also locks its file in the cache while it runs, for those who cannot see its directory.

import { hash, randomUUID } from "node:crypto";
import { fstatSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorCode } from "../../platform/errors.ts";
import { type FileLock, lockFileShared, tryLockFile } from "../../platform/file-lock.ts";
import { readText, writeDurable } from "../../platform/files.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { resolveInside } from "./layer.ts";
import { namesIn } from "./layer-pool.ts";

const holderName = (tokenFile: string, token: string): string =>
  hash("sha256", `${tokenFile}\0${token}`).slice(0, 32);

/** A node's entry among the holders of a cache. */
export class Registration implements Disposable {
  readonly holder: string;
  readonly #lock: FileLock;

  constructor(cacheDir: string, tokenFile: string) {
    if (readText(tokenFile) === undefined) {
      mkdirSync(dirname(tokenFile), { recursive: true, mode: 0o700 });
      writeDurable(tokenFile, randomUUID(), 0o600);
    }
    this.holder = holderName(tokenFile, readText(tokenFile)!);
    const file = join(cacheDir, "holders", this.holder);
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    this.#lock = lockFileShared(file);
    try {
      if (readText(file) !== tokenFile) writeFileSync(file, tokenFile);
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
  }

  /** False once someone has deleted the cache. */
  get isCurrent(): boolean {
    return fstatSync(this.#lock.fd).nlink > 0;
  }

  [Symbol.dispose](): void {
    this.#lock[Symbol.dispose]();
  }
}

/** Finds the holders that are gone. None of them can register again until this is disposed of. */
export class AbandonedHolders implements Disposable {
  readonly #dir: string;
  readonly #known = new Map<string, boolean>();
  readonly #locks = new DisposableStack();

  constructor(cacheDir: string) {
    this.#dir = join(cacheDir, "holders");
    for (const holder of namesIn(this.#dir)) this.has(holder);
  }

  has(holder: string): boolean {
    return this.#known.getOrInsertComputed(holder, () => this.#lockIfGone(holder));
  }

  #lockIfGone(holder: string): boolean {
    const file = join(this.#dir, holder);
    try {
      const tokenFile = readText(file);
      const token = tokenFile && readText(resolveInside(machineRoot(), tokenFile));
      if (token !== undefined && holderName(tokenFile!, token) === holder) return false;
      mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
      if (this.#locks.use(tryLockFile(file)) === undefined) return false;
    } catch (error) {
      // A directory that cannot be read may still be in use.
      if (errorCode(error) === "") throw error;
      return false;
    }
    this.#locks.defer(() => rmSync(file, { force: true }));
    return true;
  }

  [Symbol.dispose](): void {
    this.#locks.dispose();
  }
}
