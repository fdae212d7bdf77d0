// Assembles a root directory from mounts. Pods can leave symbolic links in it, so every path is
// resolved as in a chroot.
import { chmodSync, existsSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { bindMount, MountFlag, makeReadOnly, mount } from "../../platform/linux/mount.ts";
import { resolveInside } from "../../runtime/images/layer.ts";

export interface Bind {
  source: string;
  /** The path in the tree. */
  path: string;
  readOnly?: boolean | undefined;
  /** Mount propagation: "receive" is rslave, and "omit" is a private, non-recursive bind mount. */
  submounts?: "receive" | "omit";
}

/** Creates a directory and its parents, whatever the umask. */
export function makeDirectory(path: string, mode = 0o755): string {
  if (existsSync(path)) return path;
  makeDirectory(dirname(path));
  mkdirSync(path);
  chmodSync(path, mode);
  return path;
}

export class MountTree {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  resolve(path: string): string {
    return resolveInside(this.root, path);
  }

  /** Resolves a path, and creates a directory there unless it exists. */
  ensureDirectory(path: string, mode?: number): string {
    return makeDirectory(this.resolve(path), mode);
  }

  /** Resolves a path without following a link at its end, and creates its parents. */
  prepareEntry(path: string): string {
    return join(this.ensureDirectory(dirname(path)), basename(path));
  }

  replaceFile(path: string, text: string, mode = 0o644): void {
    const file = this.prepareEntry(path);
    rmSync(file, { force: true });
    writeFileSync(file, text, { flag: "wx", mode });
    chmodSync(file, mode);
  }

  mountTmpfs(path: string, mode: number): void {
    mount(
      "tmpfs",
      this.ensureDirectory(path),
      "tmpfs",
      MountFlag.NOSUID,
      `mode=${mode.toString(8)}`,
    );
  }

  bind({ source, path, readOnly, submounts = "receive" }: Bind): void {
    const target = this.resolve(path);
    makeDirectory(statSync(source).isDirectory() ? target : dirname(target));
    if (!existsSync(target)) writeFileSync(target, "");
    bindMount(source, target, { recursive: submounts !== "omit" });
    mount(
      null,
      target,
      null,
      MountFlag.REC | (submounts === "omit" ? MountFlag.PRIVATE : MountFlag.SLAVE),
    );
    if (readOnly) makeReadOnly(target);
  }
}
