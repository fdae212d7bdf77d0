import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

test("a process that was spawned before its data directory existed logs there", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-main-process-"));
  try {
    const file = join(dir, "kubun.log");
    const script = `
      import { openSync } from "node:fs";
      import { logger } from "../platform/log.ts";
      import { redirectErrorsToLog } from "./main-process.ts";
      redirectErrorsToLog({ openLog: () => openSync(${JSON.stringify(file)}, "a") });
      logger("kube-apiserver").warn("A warning");
      process.stderr.write("an error\\n");`;
    expect(spawnSync(process.execPath, ["--eval", script], { cwd: import.meta.dirname, stdio: "ignore" }).status).toBe(0);
    expect(readFileSync(file, "utf8")).toMatch(/^W.* kube-apiserver\] A warning\nan error\n$/);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
