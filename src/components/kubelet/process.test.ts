// @needs linux
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withDefaults } from "../../api/options/settings.ts";
import { checkMachine, kubeletProcessFlags } from "./process.ts";

test("--protect-kernel-defaults refuses a kernel with other settings, and names them", () => {
  const root = mkdtempSync(join(tmpdir(), "kubun-sysctl-"));
  const check = (value: boolean | undefined) => (): void =>
    checkMachine(withDefaults(kubeletProcessFlags, { "protect-kernel-defaults": value }), root);
  try {
    mkdirSync(join(root, "kernel"));
    writeFileSync(join(root, "kernel/panic"), "0\n");
    expect(check(true)).toThrow("sysctl -w kernel.panic=10'");
    expect(check(false)).not.toThrow();
    expect(check(undefined)).not.toThrow();
    writeFileSync(join(root, "kernel/panic"), "10\n");
    expect(check(true)).not.toThrow();
  } finally {
    rmSync(root, { recursive: true });
  }
});
