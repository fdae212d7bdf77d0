// Watches conmon's exit files with inotify. The files persist, so exits during runtime downtime are
// found too. A copy in memory keeps a full disk from turning finished work into a failure.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { detachMount, MountFlag, mount } from "../../platform/linux/mount.ts";
import { type DirectoryWatcher, watchDirectory } from "../../platform/watch-directory.ts";
import * as layout from "../model/layout.ts";

export interface ExitFile {
  code: number;
  /** Nanoseconds since 1970. */
  at: bigint;
}

/** containerd's exit code for an unknown exit status. */
export const UNKNOWN_EXIT = 255;

export const readExitFile = (paths: layout.RuntimePaths, id: string): ExitFile | undefined =>
  readExit(join(layout.exits(paths), id)) ??
  readExit(join(layout.exitsInMemory(paths), id, "exit"));

function readExit(path: string): ExitFile | undefined {
  try {
    const text = readFileSync(path, "utf8").trim();
    if (!/^-?\d+$/.test(text)) return undefined;
    return { code: Number(text), at: statSync(path, { bigint: true }).mtimeNs };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

export class ExitWatcher {
  readonly #paths: layout.RuntimePaths;
  readonly #dir: string;
  readonly #onExit: (id: string) => void;
  #watcher: DirectoryWatcher | undefined;

  /** `onExit` may be called more than once for a container. */
  constructor(paths: layout.RuntimePaths, onExit: (id: string) => void) {
    this.#paths = paths;
    this.#dir = layout.exits(paths);
    this.#onExit = onExit;
  }

  start(): void {
    mkdirSync(this.#dir, { recursive: true, mode: 0o711 });
    // Ignore conmon's temporary files.
    this.#watcher = watchDirectory(this.#dir, (name) => {
      if (name !== null && /^[0-9a-f]{64}$/.test(name)) this.#onExit(name);
    });
  }

  stop(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
  }

  /**
   * Creates conmon's --persist-dir. If conmon cannot write there, it writes no exit file either, so
   * the directory does not share the space of /run.
   */
  makePersistDir(id: string): string {
    const memory = layout.exitsInMemory(this.#paths);
    mkdirSync(memory, { recursive: true });
    if (statSync(memory).dev === statSync(this.#paths.runDir).dev)
      mount("tmpfs", memory, "tmpfs", MountFlag.NOSUID | MountFlag.NODEV, "mode=700");
    const dir = join(memory, id);
    mkdirSync(dir, { recursive: true });
    return dir;
  }

  read(id: string): ExitFile | undefined {
    return readExitFile(this.#paths, id);
  }

  forget(id: string): void {
    rmSync(join(this.#dir, id), { force: true });
    const memory = layout.exitsInMemory(this.#paths);
    if (!existsSync(memory)) return;
    rmSync(join(memory, id), { recursive: true, force: true });
    // A runtime without containers leaves no mount.
    if (readdirSync(memory).length === 0) detachMount(memory);
  }
}
