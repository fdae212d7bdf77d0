import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { programFingerprint } from "./program-files.ts";

test("the code's fingerprint changes when a source file is edited, added or removed", () => {
  const src = mkdtempSync(join(tmpdir(), "program-files-"));
  const write = (name: string, text: string) => writeFileSync(join(src, name), text);
  try {
    mkdirSync(join(src, "a"));
    write("a/b.ts", "1");
    const seen = [programFingerprint(src)];
    expect(programFingerprint(src)).toBe(seen[0]!);
    write("a/b.test.ts", "1");
    expect(programFingerprint(src)).toBe(seen[0]!);

    write("a/b.ts", "12");
    seen.push(programFingerprint(src));
    write("a/c.ts", "");
    seen.push(programFingerprint(src));
    rmSync(join(src, "a/b.ts"));
    seen.push(programFingerprint(src));
    expect(new Set(seen).size).toBe(4);
  } finally {
    rmSync(src, { recursive: true });
  }
});
