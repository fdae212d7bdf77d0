import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as storageV1 from "../../api/gen/storage/v1.ts";
import { setUp, tearDown } from "./csi-mounts.ts";
import type { VolumeHost, VolumeTarget } from "./plugin.ts";
import { mountLabel } from "./selinux.ts";

const rootDir = mkdtempSync(join(tmpdir(), "kubun-selinux-"));
afterAll(() => rmSync(rootDir, { recursive: true, force: true }));

const driver = {
  metadata: { name: "d" },
  spec: { seLinuxMount: true, attachRequired: false },
} as storageV1.CSIDriver;
const mounting = (seLinuxOptions?: coreV1.SELinuxOptions): coreV1.Container => ({
  name: "c",
  volumeMounts: [{ name: "v", mountPath: "/v" }],
  securityContext: { seLinuxOptions },
});
const pod = (securityContext: coreV1.PodSecurityContext, containers = [mounting()]): coreV1.Pod =>
  ({ metadata: {}, spec: { securityContext, containers } }) as coreV1.Pod;
const seLinuxOptions = { level: "s0:c1,c2", type: "spc_t" };

test("a volume gets the label of the containers that mount it", () => {
  const other = { name: "other", securityContext: { seLinuxOptions: { level: "s0:c9" } } };
  expect(mountLabel(pod({ seLinuxOptions }, [mounting(), other]), "v", driver)).toBe(
    "system_u:object_r:container_file_t:s0:c1,c2",
  );
  expect(
    mountLabel(pod({ seLinuxOptions }, [mounting({ user: "u", level: "s0" })]), "v", driver),
  ).toBe("u:object_r:container_file_t:s0");
  expect(() =>
    mountLabel(pod({ seLinuxOptions }, [mounting(), mounting({ level: "s0" })]), "v", driver),
  ).toThrow("multiple SELinux labels");
});

test("it gets none without a level, with the policy Recursive, or from a driver that does not support it", () => {
  expect(mountLabel(pod({ seLinuxOptions: { type: "spc_t" } }), "v", driver)).toBeUndefined();
  expect(
    mountLabel(pod({ seLinuxOptions, seLinuxChangePolicy: "Recursive" }), "v", driver),
  ).toBeUndefined();
  expect(mountLabel(pod({ seLinuxOptions }), "v", { ...driver, spec: {} })).toBeUndefined();
});

test("a pod with another label waits until the volume is unmounted, and a mounted volume keeps its options", async () => {
  const flags: string[] = [];
  const record = async (request: {
    volumeCapability: { accessType: { value: { mountFlags: string[] } } };
  }): Promise<void> =>
    void flags.push(request.volumeCapability.accessType.value.mountFlags.join(" "));
  const nothing = async (): Promise<void> => {};
  const node = {
    nodeStageVolume: record,
    nodePublishVolume: record,
    nodeUnpublishVolume: nothing,
    nodeUnstageVolume: nothing,
  };
  const plugin = {
    name: "d",
    node,
    hasCapability: (what: string) => what === "STAGE_UNSTAGE_VOLUME",
    pathFor: (path: string) => path,
  };
  const csi = {
    rootDir,
    nodeName: "n",
    driver: () => plugin,
    driverObject: async () => driver,
    onVolumesInUseChanged: nothing,
  };
  const host = { csi, seLinuxMountEnabled: true } as unknown as VolumeHost;
  const volume = {
    metadata: { name: "pv" },
    spec: { mountOptions: ["noatime"], csi: { driver: "d", volumeHandle: "h" } },
  };
  const pathOf = (uid: string): string =>
    join(rootDir, "pods", uid, "volumes/kubernetes.io~csi/pv/mount");
  const mount = (uid: string, level: string, on = host): Promise<void> =>
    setUp({ driver: "d" }, {
      pod: pod({ seLinuxOptions: { level } }),
      name: "v",
      path: pathOf(uid),
      host: on,
      volume,
    } as VolumeTarget);
  const labeled = (level: string): string[] =>
    Array(2).fill(`noatime context="system_u:object_r:container_file_t:${level}"`);

  await mount("a", "s0:c1");
  await expect(mount("b", "s0:c2")).rejects.toThrow("conflicting SELinux labels");
  await tearDown(pathOf("a"), host);
  await mount("b", "s0:c2");
  await tearDown(pathOf("b"), host);
  expect(flags.splice(0)).toEqual([...labeled("s0:c1"), ...labeled("s0:c2")]);

  // Mounted before an upgrade turned the feature on.
  await mount("c", "s0:c3", { ...host, seLinuxMountEnabled: false });
  await mount("c", "s0:c3");
  expect(flags).toEqual(Array(3).fill("noatime"));
});
