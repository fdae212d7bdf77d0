// `kubun cri`: runs the embedded container runtime standalone, as a replacement for
// containerd or CRI-O. The flag names follow containerd's.

import { createHash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { settingsOf } from "../../api/options/settings.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import type { Component } from "../../platform/component.ts";
import { setDefaultUmask } from "../../platform/files.ts";
import { logger, setVerbosity } from "../../platform/log.ts";
import { realPath } from "../../platform/real-path.ts";
import { lowerOomScore, oomScores } from "../../platform/runtime/oom-score.ts";
import { runtimeOptions } from "../../runtime/settings.ts";
import {
  bool,
  command,
  type Flag,
  optionalText,
  text,
  UsageError,
  verbosity,
} from "../model/flags.ts";
import { runComponent } from "./run-component.ts";

/** The kernel's limit on a socket's path, in bytes. */
const MAX_SOCKET_PATH = 107;

const address: Flag<string> = {
  ...text("SOCKET", "/run/kubun-cri/cri.sock", "Unix socket to serve the CRI on"),
  parse: (s) => {
    const path = s.replace(/^unix:\/\//, "");
    if (!path.startsWith("/"))
      throw new Error("must be an absolute path, optionally prefixed with unix://");
    if (Buffer.byteLength(path) > MAX_SOCKET_PATH)
      throw new Error(`a socket path may be at most ${MAX_SOCKET_PATH} bytes long`);
    return path;
  },
};

const id: Flag<string> = {
  ...text(
    "ID",
    "",
    "eight hex digits that label this runtime's resources on the machine (default: derived from --root)",
  ),
  parse: (s) => {
    if (!/^[0-9a-f]{8}$/.test(s)) throw new Error("must be eight hex digits");
    return s;
  },
};

/** Stops the pods' containers within their grace periods. */
async function stopPods(runtime: Component): Promise<void> {
  try {
    await runtime.start();
    const { terminatePods } = await import("../../kubelet/mod.ts");
    await terminatePods({ kubernetesVersion: DEFAULT_VERSION, runtimeEndpoint: runtime.address! });
  } catch (error) {
    logger("kubun").warn("Failed to stop pods gracefully; killing them", { err: error });
  } finally {
    await runtime.stop();
  }
}

export default command({
  name: "cri",
  examples: [
    ["kubun cri-runtime", "Serve the CRI on /run/kubun-cri/cri.sock"],
    ["kubun cri-runtime --cleanup --purge", "Remove all containers and images"],
  ],
  flags: {
    address,
    root: text("DIR", "/var/lib/kubun-cri", "directory for images and containers"),
    state: text(
      "DIR",
      "/run/kubun-cri",
      "directory for sockets and namespaces; need not survive a reboot",
    ),
    id,
    "cgroup-parent": text(
      "PATH",
      "",
      "parent cgroup of pods for which the kubelet sets none (default: /kubun-ID)",
    ),
    "oci-runtime": optionalText("FILE", "path of runc or crun (default: found on PATH)"),
    cleanup: bool(false, "stop and remove all containers and exit; images are kept"),
    purge: bool(false, "with --cleanup: delete the images too"),
    v: verbosity,
  },
  settings: runtimeOptions,
  async run(o) {
    setVerbosity(o.v);
    if (process.getuid?.() !== 0)
      throw needsRoot("the container runtime needs root: it makes namespaces and cgroups");
    if (o.purge && !o.cleanup) throw new UsageError("--purge requires --cleanup");
    lowerOomScore(oomScores.node);
    setDefaultUmask();
    const { EmbeddedRuntime, removeAll, removeImages, storedSettings } = await import(
      "../../runtime/mod.ts"
    );
    const paths = { root: realPath(o.root), runDir: realPath(o.state) };
    const stored = storedSettings(paths);
    // Resources from an earlier start carry that start's ID, even if the directory had another path
    // then.
    const clusterId =
      o.id || stored.clusterId || createHash("sha256").update(paths.root).digest("hex").slice(0, 8);
    const runtime = (socketPath: string) =>
      new EmbeddedRuntime({
        ...paths,
        socketPath,
        ...settingsOf(runtimeOptions, o),
        cgroupParent: o["cgroup-parent"] || `/kubun-${clusterId}`,
        ociRuntime: o["oci-runtime"],
        // Cleanup uses the stored settings of the last start, which may differ from the current
        // flags.
        ...(o.cleanup ? stored : {}),
        clusterId,
      });
    if (!o.cleanup) return runComponent(runtime(o.address));
    const containers = join(paths.root, "containers");
    if (existsSync(containers) && readdirSync(containers).length > 0)
      await stopPods(runtime(join(paths.runDir, "cleanup.sock")));
    await removeAll({ ...paths, clusterId });
    if (o.purge) await removeImages(paths);
    return 0;
  },
});
