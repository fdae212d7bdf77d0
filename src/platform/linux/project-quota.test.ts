import { expect, test } from "bun:test";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { limitFolder } from "./project-quota.ts";

test("a folder takes no more than its limit, or it is said why nothing holds it to that", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-quota-"));
  const project = 0x5000_0000 + process.pid;
  try {
    const why = limitFolder(dir, project, 1 << 20);
    if (why !== undefined) return expect(why).toContain("project quotas");
    chmodSync(dir, 0o777);
    // Whoever has CAP_SYS_RESOURCE, as root may, is held to no quota.
    const nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
    const write = () => Bun.spawnSync([...nobody, "dd", "if=/dev/zero", `of=${join(dir, "large")}`, "bs=1M", "count=2"]);
    expect(write().stderr.toString()).toContain("quota exceeded");
    limitFolder(dir, project, 0);
    expect(write().exitCode).toBe(0);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
