// The recursive delete for folders that can hold mounts, or that others write
// to while they are deleted.
import { closeSync, constants, fstatSync, openSync, readFileSync, rmdirSync } from "node:fs";
import { readdir, rmdir, unlink } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";
import { pathOfOpen, pathOnly } from "./files.ts";
import { isLinux } from "./system.ts";

/** O_PATH sends no request to the server of a mount, which may never answer. */
const folderFlags = pathOnly | constants.O_DIRECTORY | constants.O_NOFOLLOW;
/** Files of a folder that are deleted side by side. */
const BATCH = 64;

interface OpenFolder {
  fd: number;
  /** Only for messages: who deletes goes by the descriptor, which no rename or link leads astray. */
  path: string;
  /** proc(5)'s mnt_id. A device would not do: a bind mount of the same disk has the same one. */
  mount: string;
  /** Stands for it in paths. */
  handle: Buffer;
}

function open(at: string | Buffer, path: string): OpenFolder {
  const fd = openSync(at, folderFlags);
  try {
    // macOS has no bind mounts.
    const mount = isLinux ? /^mnt_id:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))![1]! : String(fstatSync(fd).dev);
    return { fd, path, mount, handle: Buffer.from(pathOfOpen(fd, at)) };
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

const entry = (folder: OpenFolder, name: Buffer) => Buffer.concat([folder.handle, Buffer.from("/"), name]);

const code = (error: unknown) => (error as NodeJS.ErrnoException).code;

/** An Error with the errno's name as `code`. */
function refusal(path: string, cause: unknown): Error {
  const why =
    code(cause) === "EBUSY"
      ? "it contains a mount point, which is not deleted: unmount it first"
      : (cause as Error).message.replace(/, \w+ '.*$/s, "");
  return Object.assign(new Error(`can't delete ${path}: ${why}`, { cause }), { code: code(cause) });
}

class Remover {
  /** What was kept, and why. */
  readonly refusals: Error[] = [];

  /** Deletes a file or a link; true for a folder, which it leaves. */
  async #file(folder: OpenFolder, name: Buffer): Promise<boolean> {
    try {
      await unlink(entry(folder, name));
    } catch (error) {
      // Deno tries to remove folders, too.
      if (code(error) === "EISDIR" || code(error) === "ENOTEMPTY") return true;
      // What macOS says for a directory. For a protected file, opening it as a directory fails next.
      if (!isLinux && code(error) === "EPERM") return true;
      if (code(error) !== "ENOENT") this.refusals.push(refusal(`${folder.path}/${name}`, error));
    }
    return false;
  }

  async entries(folder: OpenFolder, names: readonly Buffer[]): Promise<void> {
    const folders: Buffer[] = [];
    for (let i = 0; i < names.length; i += BATCH) {
      const batch = names.slice(i, i + BATCH);
      const kept = await Promise.all(batch.map((name) => this.#file(folder, name)));
      folders.push(...batch.filter((_, n) => kept[n]));
    }
    for (const name of folders) await this.#folder(folder, name);
  }

  async #folder(parent: OpenFolder, name: Buffer): Promise<void> {
    const path = `${parent.path}/${name}`;
    const before = this.refusals.length;
    try {
      const folder = open(entry(parent, name), path);
      try {
        if (folder.mount !== parent.mount) throw Object.assign(new Error("a mount"), { code: "EBUSY" });
        // Names are bytes: a container's need not be UTF-8.
        await this.entries(folder, (await readdir(folder.handle, { encoding: "buffer" })) as unknown as Buffer[]);
      } finally {
        closeSync(folder.fd);
      }
      if (this.refusals.length === before) await rmdir(entry(parent, name));
    } catch (error) {
      if (code(error) !== "ENOENT") this.refusals.push(refusal(path, error));
    }
  }
}

/**
 * Deletes a file, a link or a folder with all that is in it; fine if it is gone.
 * Follows no link and enters no mount, whatever others do there meanwhile. What
 * can't be deleted stays, the rest goes, and then the first refusal is thrown.
 */
export async function removeTree(path: string): Promise<void> {
  const full = resolve(path);
  if (full === "/") throw new Error("can't delete /");
  let parent: OpenFolder;
  try {
    // The way to the folder may lead over links, so the parent is opened by its path.
    parent = open(`${dirname(full)}/.`, dirname(full) === "/" ? "" : dirname(full));
  } catch (error) {
    if (code(error) === "ENOENT" || code(error) === "ENOTDIR") return;
    throw refusal(full, error);
  }
  const remover = new Remover();
  try {
    await remover.entries(parent, [Buffer.from(basename(full))]);
  } finally {
    closeSync(parent.fd);
  }
  if (remover.refusals.length > 0) throw remover.refusals[0]!;
}

/** Removes a folder. One that somebody else has put something into stays, and so does one that a disk is mounted at. */
export function removeEmpty(path: string): void {
  try {
    rmdirSync(path);
  } catch (error) {
    if (!["ENOENT", "ENOTEMPTY", "EBUSY"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
