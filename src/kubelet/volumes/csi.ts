import { listStagedVolumes } from "./csi-data.ts";
import type { MountPlugin } from "./plugin.ts";

/** Loads the CSI code on first use, because most nodes have no CSI volumes. */
const mounts = () => import("./csi-mounts.ts");

export const csi: MountPlugin<"csi"> = {
  type: "csi",
  dirName: "csi",
  mountSubdirectory: "mount",
  setUp: async (source, target) => (await mounts()).setUp(source, target),
  tearDown: async (path, host) => (await mounts()).tearDown(path, host),
  usage: async (path, host) => (await mounts()).usage(path, host),
  remount: async (source, target) => (await mounts()).remount(source, target),
  reconcile: async (source, target) => (await mounts()).reconcile(source, target),
  async releaseUnused(host) {
    if ((await listStagedVolumes(host.csi.rootDir)).length === 0) return;
    const { unstageAllUnused } = await import("./csi-staging.ts");
    await unstageAllUnused(host.csi);
  },
};
