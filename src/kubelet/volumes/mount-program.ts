// Mounts with mount(8), which parses mount options and runs file system helpers.

import { mkdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { mountTable } from "../../platform/linux/mount-table.ts";
import { run } from "../../platform/process.ts";
import { realPath } from "../../platform/real-path.ts";
import { VolumeError } from "./plugin.ts";

/** The timeout of mount(8), in milliseconds. */
const TIMEOUT = 130_000;

interface MountArguments {
  type: string;
  source: string;
  options: readonly string[];
}

/** As upstream, the deprecated annotation overrides the field. */
export const mountOptionsOf = (volume: coreV1.PersistentVolume | undefined): readonly string[] =>
  (
    volume?.metadata.annotations?.["volume.beta.kubernetes.io/mount-options"]?.split(",") ??
    volume?.spec.mountOptions ??
    []
  ).filter(Boolean);

/** Runs a command. Throws VolumeError with its stderr if it fails. */
export async function runOrThrow(argv: readonly string[], timeout?: number): Promise<void> {
  const { code, stderr } = await run(argv, { timeout });
  if (code !== 0)
    throw new VolumeError(`${argv.join(" ")}: ${stderr.trim() || `exit code ${code}`}`);
}

/**
 * @param prepare returns the mount's arguments. It is not called if the path is already mounted.
 */
export async function mountAt(
  path: string,
  prepare: () => MountArguments | Promise<MountArguments>,
): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  const target = join(realPath(dirname(path)), basename(path));
  if (mountTable().some((m) => m.mountPoint === target)) return;
  const { type, source, options } = await prepare();
  await mkdir(target, { recursive: true });
  await runOrThrow(
    [
      "mount",
      "-t",
      type,
      ...(options.length > 0 ? ["-o", options.join()] : []),
      "--",
      source,
      target,
    ],
    TIMEOUT,
  );
}
