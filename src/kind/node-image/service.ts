// Runs `kubun up` or `kubun join` as the kubun.service of the node image (release/node).

import { existsSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { CONTAINERD_SOCKET } from "../../cluster/node/runtime.ts";
import { writeDurable } from "../../platform/files.ts";
import { run } from "../../platform/process.ts";
import { provideBuiltinImage } from "../../runtime/containerd/builtin-images.ts";
import { PAUSE_IMAGE } from "../../runtime/containerd/config.ts";
import { NODE_IMAGE_DATA_DIR } from "../kubeadm/node.ts";

export const dataDir: DataDir = new DataDir(NODE_IMAGE_DATA_DIR);

const UNIT = "kubun.service";
/** Needs UNIT, and so starts it. */
const KUBELET_UNIT = "kubelet.service";
const SCRIPT = "/etc/kubernetes/start-kubun";

/**
 * The kubelet's directories, and the usual places to which they lead. Mounts, scripts and
 * `kind export logs` use those.
 */
const links: readonly (readonly [link: string, target: string])[] = [
  ["node/kubelet", "/var/lib/kubelet"],
  ["node/kubelet/logs", "/var/log/pods"],
  ["node/kubelet/container-logs", "/var/log/containers"],
];

/**
 * Throws on any other machine, whose kubelet and /etc/kubernetes are not ours, and on a node that
 * is in a cluster.
 */
export function checkNewNode(): void {
  if (process.env.KUBUN_CLUSTER !== dataDir.path || !existsSync("/kind/version"))
    throw new UsageError(
      "this command runs only in kubun's node image for kind: use 'kubun up --name NAME' or 'kubun join'",
    );
  if (existsSync(SCRIPT))
    throw new UsageError(`this node is already part of a cluster: ${SCRIPT} exists`);
}

/**
 * Resolves when kubun is ready, and rejects with its output otherwise. systemd starts it again at
 * every boot.
 * @param commandLine in the shell's syntax
 */
export async function startService(commandLine: string): Promise<void> {
  for (const [name, target] of links) {
    const link = dataDir.file(name);
    mkdirSync(target, { recursive: true });
    mkdirSync(dirname(link), { recursive: true, mode: 0o700 });
    if (!existsSync(link)) symlinkSync(target, link);
  }
  await provideBuiltinImage(CONTAINERD_SOCKET, PAUSE_IMAGE).catch((cause: Error) => {
    throw new Error(
      `containerd is not usable (${cause.message}): check containerdConfigPatches, and 'journalctl -u containerd'`,
      {
        cause,
      },
    );
  });
  writeDurable(SCRIPT, `exec ${commandLine}\n`, 0o600);
  if ((await run(["systemctl", "start", KUBELET_UNIT])).code === 0) return;
  rmSync(SCRIPT);
  await run(["systemctl", "stop", UNIT]);
  await run(["journalctl", "--sync"]);
  const { stdout } = await run(["journalctl", "--identifier=kubun", "--output=cat", "--lines=30"]);
  throw new Error(
    stdout
      .split(/^kubun: /m)
      .at(-1)!
      .trim(),
  );
}

/** Writes a file on the node that this process runs in. */
export function writeFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeDurable(path, text, 0o644);
}
