import { afterEach, expect, mock, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import type * as core from "../../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { persistentVolumes, resource } from "../../client/resources.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually } from "../../testing/until.ts";
import type { ManagerSettings } from "../framework/settings.ts";

let manager: CheckedManager;
afterEach(() => manager.stop());

/**
 * Creates a hostPath PV whose PVC is gone. Returns a function that lists the statuses of all PVs.
 */
async function release(
  path: string,
  policy: core.PersistentVolumeReclaimPolicy,
  deleteHostPath?: ManagerSettings["deleteHostPath"],
): Promise<() => Promise<unknown[]>> {
  const transport = new MemoryApi();
  manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport,
    controllers: ["persistentvolume-binder-controller"],
    deleteHostPath,
  });
  await manager.start();
  const volumes = resource(transport, persistentVolumes);
  await volumes.create({
    metadata: { name: "data" },
    spec: {
      accessModes: ["ReadWriteOnce"],
      capacity: { storage: "1Gi" },
      claimRef: { namespace: "default", name: "data", uid: "gone" },
      hostPath: { path },
      persistentVolumeReclaimPolicy: policy,
    },
  });
  return async () => (await volumes.list()).items.map(({ status }) => status);
}

test("a controller manager without a node deletes a hostPath PV, and no directory", async () => {
  const directory = mkdtempSync("/tmp/kubun-volume-");
  using _ = { [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }) };
  const statuses = await release(directory, "Delete");
  await eventually(async () => expect(await statuses()).toEqual([]));
  expect(existsSync(directory)).toBe(true);
});

test.each([
  ["/tmp//", "Delete"],
  ["/tmp/./.", "Delete"],
  ["/tmp/data", "Recycle"],
] as const)(
  "the hostPath %s with the policy %s fails, and keeps its data",
  async (path, policy) => {
    const deleteHostPath = mock(async () => {});
    const statuses = await release(path, policy, deleteHostPath);
    await eventually(async () => expect(await statuses()).toMatchObject([{ phase: "Failed" }]));
    expect(deleteHostPath).not.toHaveBeenCalled();
  },
);

test("a PV is Failed until its directory can be deleted", async () => {
  let isBusy = true;
  const statuses = await release("/tmp/data", "Delete", async () => {
    if (isBusy) throw new Error("busy");
  });
  await eventually(async () =>
    expect(await statuses()).toMatchObject([{ phase: "Failed", message: "busy" }]),
  );
  isBusy = false;
  await eventually(async () => expect(await statuses()).toEqual([]));
});
