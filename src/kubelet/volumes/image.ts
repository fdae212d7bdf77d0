// An image as a volume: pulled before each container that mounts it, and mounted
// by the runtime (KEP-4639), or by containerd-image.ts.
import type { MountPlugin } from "./plugin.ts";

export const image: MountPlugin<"image"> = {
  type: "image",
  dirName: "image",
  path: () => "",
  async setUp() {},
};
