// Paths below a folder that others write to, such as a container's volume. They
// are walked by descriptors, name by name, so that no link leads out of the
// folder, also one that is put there meanwhile.
import { closeSync, constants, fchmodSync, fstatSync, mkdirSync, openSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { pathOfOpen, pathOnly } from "../files.ts";

const { O_DIRECTORY, O_NOFOLLOW } = constants;

const code = (error: unknown) => (error as NodeJS.ErrnoException).code;

/** An open file or folder, whatever becomes of its name. */
export class Place implements Disposable {
  /** Stands for it as long as it is open. */
  readonly path: string;
  readonly #fd: number;

  /** Follows no link at the end of the path. */
  constructor(path: string) {
    this.#fd = openSync(path, pathOnly | O_NOFOLLOW);
    this.path = pathOfOpen(this.#fd, path);
    if (!fstatSync(this.#fd).isSymbolicLink()) return;
    closeSync(this.#fd);
    throw new Error(`unexpected symlink found ${path}`);
  }

  /** What has this name in it. Throws for a link. */
  child(name: string): Place {
    return new Place(`${this.path}/${name}`);
  }

  /** The folder of this name, which is made with these permissions, whatever the umask, if there is none. */
  folder(name: string, mode: number): Place {
    try {
      mkdirSync(`${this.path}/${name}`, { mode: mode & 0o700 });
    } catch (error) {
      if (code(error) !== "EEXIST") throw error;
      return this.child(name);
    }
    const fd = openSync(`${this.path}/${name}`, O_DIRECTORY | O_NOFOLLOW);
    try {
      fchmodSync(fd, mode);
    } finally {
      closeSync(fd);
    }
    return this.child(name);
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

const names = (path: string) => path.split("/").filter((name) => name !== "" && name !== ".");

/** The names that lead from a folder to a path in it, links followed. Throws if they lead out, or nowhere. */
function resolved(top: string, path: string): string[] {
  const real = realpathSync(join(top, path));
  if (real !== top && !real.startsWith(top === "/" ? top : `${top}/`)) throw new Error(`path ${real} is outside of allowed base ${top}`);
  return names(real.slice(top.length));
}

/** Goes down step by step; the last place is the caller's to close. */
function descend(start: Place, steps: readonly string[], step: (at: Place, name: string) => Place): Place {
  let at = start;
  for (const name of steps) {
    using before = at;
    at = step(before, name);
  }
  return at;
}

const walk = (top: string, steps: readonly string[]) => descend(new Place(top), steps, (at, name) => at.child(name));

/** Opens an absolute path. Throws if any part of it is a symbolic link. */
export const openWithoutLinks = (path: string): Place => walk("/", names(path));

/**
 * Calls `use` with a path that stands for `path` below `root` for as long as the
 * call lasts. Links may lead to other places below `root`, as the host sees them.
 * Throws where there is nothing, and for what lies elsewhere.
 */
export async function withPathInside<R>(root: string, path: string, use: (path: string) => Promise<R>): Promise<R> {
  const top = realpathSync(root);
  using found = walk(top, resolved(top, path));
  return await use(found.path);
}

/** Makes what is missing of the folders of `path` below `root`, with the permissions of `root`. Throws as `withPathInside` does. */
export function makeFoldersInside(root: string, path: string): void {
  const top = realpathSync(root);
  const all = names(path);
  if (all.includes("..")) throw new Error(`path ${path} must not contain '..'`);
  let there = all.length;
  let steps: string[] | undefined;
  while (steps === undefined) {
    try {
      steps = resolved(top, all.slice(0, there).join("/"));
    } catch (error) {
      if (code(error) !== "ENOENT" || there-- === 0) throw error;
    }
  }
  const mode = statSync(top).mode & 0o7777;
  descend(walk(top, steps), all.slice(there), (at, name) => at.folder(name, mode))[Symbol.dispose]();
}
