import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setUp } from "./csi-mounts.ts";
import type { VolumeTarget } from "./plugin.ts";

test("a pod stops waiting for an attachment when a later CSIDriver says that none is needed", async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), "kubun-csi-"));
  const published: string[] = [];
  const nodePublishVolume = async ({ volumeId }: { volumeId: string }): Promise<void> =>
    void published.push(volumeId);
  let polls = 0;
  const csi = {
    rootDir: root.path,
    nodeName: "n",
    driver: () => ({
      name: "d",
      node: { nodePublishVolume },
      hasCapability: () => false,
      pathFor: (path: string) => path,
    }),
    attachment: async () => void polls++,
    driverObject: async () => (polls < 2 ? undefined : { spec: { attachRequired: false } }),
    async onVolumesInUseChanged() {},
  };

  await setUp({ driver: "d" }, {
    pod: { metadata: {}, spec: { containers: [] } },
    name: "v",
    path: join(root.path, "pods/p/volumes/kubernetes.io~csi/pv/mount"),
    host: { csi },
    volume: { metadata: { name: "pv" }, spec: { csi: { driver: "d", volumeHandle: "h" } } },
  } as unknown as VolumeTarget);

  expect({ polls, published }).toEqual({ polls: 2, published: ["h"] });
});
