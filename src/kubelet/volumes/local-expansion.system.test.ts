import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { persistentVolumeClaims, resource } from "../../client/resources.ts";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { run } from "../../platform/process.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { lacks } from "../../testing/needs.ts";
import { localDevice } from "./local-device.ts";
import { expandLocalVolume, isExpandedByKubelet } from "./local-expansion.ts";
import type { VolumeTarget } from "./plugin.ts";

const MIB = 2 ** 20;

/** A local PV of 640Mi, whose PVC still shows 320Mi. */
async function enlarged(path: string, fsType: string) {
  const api = new MemoryApi();
  const claims = resource(api, persistentVolumeClaims, "ns");
  const claimRef = { namespace: "ns", name: "c" };
  await claims.create({
    metadata: claimRef,
    spec: { resources: { requests: { storage: "640Mi" } } },
    status: {
      capacity: { storage: "320Mi" },
      allocatedResourceStatuses: { storage: "NodeResizePending" },
    },
  });
  const volume = {
    metadata: { name: "v" },
    spec: { claimRef, capacity: { storage: "640Mi" }, local: { fsType } },
  };
  const reasons: string[] = [];
  const csi = {
    patchClaimStatus: (_: unknown, status: object) =>
      api.patch({ ...persistentVolumeClaims, ...claimRef, subresource: "status" }, "merge", {
        status,
      }),
    event: (_about: unknown, _type: string, reason: string) => reasons.push(reason),
  };
  const host = { persistentVolume: () => volume, claim: () => claims.get("c"), csi };
  const target = { path, volume, host } as unknown as VolumeTarget;
  return { target, reasons, status: async () => (await claims.get("c")).status! };
}

// Growing a mounted ext4 needs CAP_SYS_RESOURCE, which root lacks in some sandboxes.
test.skipIf(lacks("root", "losetup", "mkfs.xfs", "xfs_growfs"))(
  "the file system of a local device grows with its PV, once the device has",
  async () => {
    await using cleanUp = new AsyncDisposableStack();
    const dir = mkdtempSync(join(tmpdir(), "device-"));
    cleanUp.defer(() => rmSync(dir, { recursive: true, force: true }));
    const disk = join(dir, "disk");
    writeFileSync(disk, "");
    truncateSync(disk, 320 * MIB);
    const device = (await run(["losetup", "-f", "--show", disk])).stdout.trim();
    cleanUp.defer(async () => void (await run(["losetup", "-d", device])));
    cleanUp.defer(() => void detachAllUnder(dir));
    const { target, reasons, status } = await enlarged(join(dir, "mount"), "xfs");
    await localDevice.setUp({ path: device, fsType: "xfs" }, target);

    truncateSync(disk, 640 * MIB);
    await expect(expandLocalVolume(target, device)).rejects.toThrow("enlarge it to 640Mi");
    expect((await status()).capacity).toEqual({ storage: "320Mi" });
    await run(["losetup", "--set-capacity", device]);
    await expandLocalVolume(target, device);
    const { blocks, bsize } = statfsSync(target.path);
    expect(blocks * bsize).toBeGreaterThan(500 * MIB);
    expect(await status()).toEqual({ capacity: { storage: "640Mi" }, conditions: [] });
    expect(reasons).toEqual(["VolumeResizeFailed", "FileSystemResizeSuccessful"]);
  },
);

test("a file system that cannot grow keeps its PVC's capacity, which says why", async () => {
  const { target, reasons, status } = await enlarged("/mount", "vfat");
  await expect(expandLocalVolume(target, "/dev/disk")).rejects.toThrow("vfat cannot grow");
  expect(await status()).toMatchObject({
    capacity: { storage: "320Mi" },
    conditions: [{ type: "NodeResizeError" }],
  });
  expect(reasons).toEqual(["VolumeResizeFailed"]);
});

test("a read-only mount does not grow, and an Event says so", async () => {
  const { target, reasons } = await enlarged("/mount", "xfs");
  await expandLocalVolume({ ...target, readOnly: true }, "/dev/disk");
  expect(reasons).toEqual(["FileSystemResizeFailed"]);
});

test("a local directory gets its PV's capacity, unless kubun's provisioner made it", async () => {
  const { target, status } = await enlarged("/data", "");
  expect(isExpandedByKubelet(target)).toBe(true);
  await expandLocalVolume(target, undefined);
  expect((await status()).capacity).toEqual({ storage: "640Mi" });
  target.volume!.metadata.annotations = { "pv.kubernetes.io/provisioned-by": "kubun.dev/local" };
  expect(isExpandedByKubelet(target)).toBe(false);
});
