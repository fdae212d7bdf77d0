// What tests with real mounts share.
import { afterAll } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { detachAllUnder } from "./mount.ts";

/**
 * A folder of a test file's own, which goes after its last test with all that is mounted there.
 * @returns makes a place in it, with folders, and gives its path
 */
export function places(prefix: string): (name: string, ...folders: string[]) => string {
  const dir = mkdtempSync(join(tmpdir(), prefix));
  afterAll(() => {
    if (process.getuid?.() === 0) detachAllUnder(dir);
    rmSync(dir, { recursive: true, force: true });
  });
  return (name, ...folders) => {
    const path = join(dir, name);
    for (const folder of ["", ...folders]) mkdirSync(join(path, folder), { recursive: true });
    return path;
  };
}
