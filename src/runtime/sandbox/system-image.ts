// The image kubun.dev/system. A container of it holds the place of a component that runs in one of
// kubun's own processes, so that the component's pod has a sandbox, volumes and logs.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { architecture, type ProcessDefaults } from "../images/oci.ts";
import type { ImageRecord, ImageStore } from "../images/store.ts";
import { pauseProgram } from "./pause.ts";

/** Raise the tag when the content changes. */
export const SYSTEM_IMAGE = "kubun.dev/system:1";
/** Waits forever, whatever its arguments. */
export const PLACEHOLDER_PROGRAM = "/kubun/pause";

/** Last on the PATH of etcd's pod, which has the node's programs. */
const ETCDCTL_NOTICE = `#!/bin/sh
echo "etcdctl: this pod has the programs of the machine: install etcdctl in /usr, as with 'apt install etcd-client'" >&2
exit 127
`;

const processDefaults: ProcessDefaults = {
  Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/kubun"],
  Entrypoint: [PLACEHOLDER_PROGRAM],
  // The kernel drops other signals for a PID 1 that has no handler.
  StopSignal: "SIGKILL",
};

/** Writes the image's root file system into `root`, and returns its process defaults. */
export function writeSystemRoot(root: string): ProcessDefaults {
  mkdirSync(join(root, "kubun"), { mode: 0o755 });
  mkdirSync(join(root, "tmp"), { mode: 0o755 });
  writeFileSync(join(root, PLACEHOLDER_PROGRAM), pauseProgram(), { mode: 0o755 });
  writeFileSync(join(root, "kubun/etcdctl"), ETCDCTL_NOTICE, { mode: 0o755 });
  return processDefaults;
}

export async function addSystemImage(store: ImageStore): Promise<ImageRecord> {
  const layer = digestOf(`${SYSTEM_IMAGE} ${architecture}`);
  using _lease = store.lease([layer]);
  await store.buildLayer(layer, (root) => {
    writeSystemRoot(root);
    return pauseProgram().length + ETCDCTL_NOTICE.length;
  });
  return await store.add({
    config: {
      architecture,
      os: "linux",
      config: processDefaults,
      rootfs: { type: "layers", diff_ids: [layer] },
    },
    names: [SYSTEM_IMAGE],
    pinned: true,
  });
}
