import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { deviceUsage } from "./block-devices.ts";
import { localDevice } from "./local-device.ts";
import type { VolumeTarget } from "./plugin.ts";

const programs = ["losetup", "mkfs.ext4", "blkid", "fsck", "debugfs"];
const dir = mkdtempSync(join(tmpdir(), "device-"));
const file = join(dir, "disk");
writeFileSync(file, "");
truncateSync(file, 8 * 2 ** 20);
const found =
  process.getuid?.() === 0 && programs.every((p) => Bun.which(p))
    ? await run(["losetup", "-f", "--show", file])
    : undefined;
const device = found?.stdout.trim();
if (!device) rmSync(dir, { recursive: true });

test.skipIf(lacks("root", ...programs, ["a free loop device", Boolean(device)]))(
  "pods share a device that is formatted at its first use, and later checked with fsck",
  async () => {
    try {
      const setUp = (name: string, fsType?: string) =>
        localDevice.setUp({ path: device!, ...(fsType ? { fsType } : {}) }, {
          path: join(dir, name),
        } as VolumeTarget);
      await Promise.all([setUp("a"), setUp("b")]);
      expect((await deviceUsage(device!)).capacity.bytes).toBe(8 * 2 ** 20);
      writeFileSync(join(dir, "a/file"), "kept");
      expect(readFileSync(join(dir, "b/file"), "utf8")).toBe("kept");
      await setUp("a");
      expect(detachAllUnder(join(dir, "a"))).toBe(1);
      detachAllUnder(join(dir, "b"));
      await setUp("c");
      expect(readFileSync(join(dir, "c/file"), "utf8")).toBe("kept");
      const volume = { metadata: {}, spec: { mountOptions: ["noexec", "noatime"] } };
      await localDevice.setUp({ path: device! }, { path: join(dir, "e"), volume } as VolumeTarget);
      expect(readFileSync("/proc/self/mounts", "utf8")).toContain(
        `${dir}/e ext4 rw,noexec,noatime`,
      );
      await expect(setUp("d", "xfs")).rejects.toThrow(
        `failed to mount ${device} as xfs: it already contains ext4`,
      );
      detachAllUnder(dir);
      // Marks the file system as having errors, and damages its root directory.
      for (const request of ["ssv state 2", "clri <2>"])
        await run(["debugfs", "-w", "-R", request, device!]);
      await expect(setUp("f")).rejects.toThrow("'fsck' found errors on device");
    } finally {
      detachAllUnder(dir);
      await run(["losetup", "-d", device!]);
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
