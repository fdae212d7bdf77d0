// A file that is reread when it changes, as resolv.conf does when the host joins another network or
// a VPN.
import { readFileSync, statSync } from "node:fs";
import { logger } from "../platform/log.ts";

/** Milliseconds between checks for a change. */
export const RELOAD_INTERVAL = 1000;

export class ReloadingFile {
  readonly #path: string;
  #checkedAt = Number.NEGATIVE_INFINITY;
  #version = "";
  #text = "";

  constructor(path: string) {
    this.#path = path;
  }

  /** Whether the file could be read at the last check. */
  exists = false;

  /** Returns "" while the file does not exist. */
  text(now: number): string {
    if (now - this.#checkedAt < RELOAD_INTERVAL) return this.#text;
    this.#checkedAt = now;
    let version = "none";
    try {
      // stat follows symbolic links, so this also notices a new target.
      const { dev, ino, size, mtimeMs } = statSync(this.#path);
      version = [dev, ino, size, mtimeMs].join();
      if (version !== this.#version) this.#text = readFileSync(this.#path, "utf8");
      this.exists = true;
    } catch (error) {
      // A missing file is normal on a host that is offline.
      if (version !== this.#version && (error as NodeJS.ErrnoException).code !== "ENOENT")
        logger("kube-dns").warn("Failed to read file; treating it as empty", {
          file: this.#path,
          err: (error as Error).message,
        });
      this.#text = "";
      this.exists = false;
    }
    this.#version = version;
    return this.#text;
  }
}
