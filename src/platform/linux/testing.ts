// Helpers for tests with real mounts.
import { afterAll } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { detachAllUnder } from "./mount.ts";

/**
 * Creates a temporary directory, which is unmounted and deleted after the file's last test.
 * @returns a function that creates a directory tree in it, and returns the path
 */
export function tempDirectories(
  prefix: string,
): (name: string, ...directories: string[]) => string {
  const dir = mkdtempSync(join(tmpdir(), prefix));
  afterAll(() => {
    if (process.getuid?.() === 0) detachAllUnder(dir);
    rmSync(dir, { recursive: true, force: true });
  });
  return (name, ...directories) => {
    const path = join(dir, name);
    for (const directory of ["", ...directories])
      mkdirSync(join(path, directory), { recursive: true });
    return path;
  };
}
