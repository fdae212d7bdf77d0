// @needs linux
import { expect, test } from "bun:test";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setDirectoryQuota } from "./project-quota.ts";

test("a directory's limit is enforced, or the reason why not is returned", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-quota-"));
  const project = 0x5000_0000 + process.pid;
  try {
    const reason = setDirectoryQuota(dir, project, 1 << 20);
    if (reason !== undefined) return expect(reason).toContain("project quotas");
    chmodSync(dir, 0o777);
    // Quotas do not apply with CAP_SYS_RESOURCE, which root may have.
    const nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
    const write = () =>
      Bun.spawnSync([
        ...nobody,
        "dd",
        "if=/dev/zero",
        `of=${join(dir, "large")}`,
        "bs=1M",
        "count=2",
      ]);
    expect(write().stderr.toString()).toContain("quota exceeded");
    setDirectoryQuota(dir, project, 0);
    expect(write().exitCode).toBe(0);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
