import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { which } from "./which.ts";

test("only executables are found, in PATH and in the extra directories", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-which-"));
  try {
    writeFileSync(join(dir, "kubun-program"), "#!/bin/sh\n", { mode: 0o755 });
    writeFileSync(join(dir, "kubun-text"), "", { mode: 0o644 });
    expect(which("sh")).toEndWith("/sh");
    expect(which("kubun-program")).toBeUndefined();
    expect(which("kubun-program", "/nowhere", dir)).toBe(join(dir, "kubun-program"));
    expect(which("kubun-text", dir)).toBeUndefined();
    expect(which(join(dir, "kubun-program"))).toBe(join(dir, "kubun-program"));
  } finally {
    rmSync(dir, { recursive: true });
  }
});
