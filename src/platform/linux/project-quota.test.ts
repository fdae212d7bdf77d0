// @needs linux
import { expect, test } from "bun:test";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { assignTreeToProject, directoryQuota, setDirectoryQuota } from "./project-quota.ts";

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

test.skipIf(lacks(["a disk with project quotas", directoryQuota(tmpdir()) !== undefined]))(
  "existing files count for a project, but not those behind a link",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-quota-"));
    using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
    const project = 0x5100_0000 + process.pid;
    for (const name of ["volume/below", "other"]) mkdirSync(join(dir, name), { recursive: true });
    writeFileSync(join(dir, "volume/below/rows"), Buffer.alloc(1 << 20), { flush: true });
    symlinkSync("../other", join(dir, "volume/link"));
    await assignTreeToProject(join(dir, "volume"), project);
    expect(directoryQuota(join(dir, "volume/below"))!.project).toBe(project);
    expect(directoryQuota(join(dir, "volume"))!.used).toBeGreaterThanOrEqual(1 << 20);
    expect(directoryQuota(join(dir, "other"))!.project).not.toBe(project);
  },
);
