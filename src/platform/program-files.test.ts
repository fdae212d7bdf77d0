import { expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleOf, codeOnDisk } from "./program-files.ts";

test("the code on the disk has another name once a source was edited, added or taken away", () => {
  const src = mkdtempSync(join(tmpdir(), "program-files-"));
  const write = (name: string, text: string) => writeFileSync(join(src, name), text);
  try {
    mkdirSync(join(src, "a"));
    write("a/b.ts", "1");
    const seen = [codeOnDisk(src)];
    expect(codeOnDisk(src)).toBe(seen[0]!);
    write("a/b.test.ts", "1");
    expect(codeOnDisk(src)).toBe(seen[0]!);

    write("a/b.ts", "12");
    seen.push(codeOnDisk(src));
    write("a/c.ts", "");
    seen.push(codeOnDisk(src));
    rmSync(join(src, "a/b.ts"));
    seen.push(codeOnDisk(src));
    expect(new Set(seen).size).toBe(4);
  } finally {
    rmSync(src, { recursive: true });
  }
});

test("the bundle is what starts until a source is newer", () => {
  const root = mkdtempSync(join(tmpdir(), "kubun-bundle-"));
  const write = (name: string) => {
    mkdirSync(join(root, name, ".."), { recursive: true });
    writeFileSync(join(root, name), "");
  };
  const bundle = join(root, "dist/bundle/main.js");
  const made = (seconds: number) => utimesSync(bundle, new Date(), new Date(Date.now() + 1000 * seconds));
  try {
    for (const name of ["src/a/b.ts", "src/a/b.test.ts", "scripts/run", "package-lock.json"]) write(name);
    expect(bundleOf(root)).toBeUndefined();
    write("dist/bundle/main.js");
    made(60);
    expect(bundleOf(root)).toBe(bundle);
    made(-60);
    expect(bundleOf(root)).toBeUndefined();

    // What is copied with its old times is new all the same.
    const old = join(root, "old.ts");
    writeFileSync(old, "other");
    utimesSync(old, 0, 0);
    cpSync(old, join(root, "src/a/b.ts"), { preserveTimestamps: true });
    expect(bundleOf(root)).toBeUndefined();

    rmSync(join(root, "scripts"), { recursive: true });
    expect(bundleOf(root)).toBe(bundle);
  } finally {
    rmSync(root, { recursive: true });
  }
});
