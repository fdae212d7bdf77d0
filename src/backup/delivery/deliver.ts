// Gives the volumes that wait in a restored cluster to their nodes, or to another if theirs is gone.
// Every step can be repeated.
import { existsSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { persistentVolumes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { type Delivery, readDeliveries } from "../../cluster/health/backups.ts";
import { listWorkloads } from "../../cluster/images/needed.ts";
import { DELIVERIES_FILE, RESTORED_VOLUMES_DIR } from "../../cluster/model/layout.ts";
import { tryReadDir } from "../../cluster/model/state-dir.ts";
import { readJson, writeDurable } from "../../platform/files.ts";
import { removeDirIfEmpty, removeTree } from "../../platform/remove-tree.ts";
import { hostnameOf, withPathIn } from "../provisioned.ts";
import type { RunningCluster } from "../running-cluster.ts";
import { volumeDirsIn } from "../volume-sources.ts";
import { onNode, placeVolume, usersOf } from "./placement.ts";

/** Has a PersistentVolume as it will be, because it is deleted before it is created again. */
const MOVE_PREFIX = ".moving-";
const OBSOLETE = ".obsolete";

export const getVolume = (
  api: ApiTransport,
  name: string,
): Promise<core.PersistentVolume | undefined> =>
  api.get<core.PersistentVolume>({ ...persistentVolumes, name }).catch(ignoreNotFound);

/** Deletes a PV whose node is gone, and so cannot remove its finalizer. */
export async function forgetVolume(api: ApiTransport, { metadata }: core.PersistentVolume) {
  const target = { ...persistentVolumes, name: metadata.name! };
  const { uid } = metadata;
  await api.delete(target, { preconditions: { uid } }).catch(ignoreNotFound);
  await api.patch(target, "merge", { metadata: { uid, finalizers: null } }).catch(ignoreNotFound);
}

/** A PV's node affinity is immutable. Its PVC is Lost for a moment, and is then bound again. */
export async function replaceVolume(api: ApiTransport, volume: core.PersistentVolume) {
  const { name, labels, annotations, finalizers } = volume.metadata;
  const live = await getVolume(api, name!);
  if (live && hostnameOf(live) === hostnameOf(volume)) return;
  if (live) await forgetVolume(api, live);
  const metadata = { name, labels, annotations, finalizers };
  await api.create(persistentVolumes, { metadata, spec: volume.spec });
}

/** It is decided once for a node, which afterwards has the directory in any case. */
function planDelivery({ dir }: RunningCluster, name: string, planned: Delivery): Delivery {
  const all = readDeliveries(dir);
  if (all[name]?.node === planned.node) return all[name];
  writeDurable(dir.file(DELIVERIES_FILE), JSON.stringify({ ...all, [name]: planned }));
  return planned;
}

async function deliver(running: RunningCluster, name: string, report: (line: string) => void) {
  const { api } = running;
  const parent = running.dir.file(RESTORED_VOLUMES_DIR);
  const from = join(parent, name);
  const moveFile = join(parent, MOVE_PREFIX + name);
  const live = await getVolume(api, name);
  const volume = readJson<core.PersistentVolume>(moveFile) ?? live;
  if (volume) {
    const users = usersOf(volume, await listWorkloads(api));
    const { node } = placeVolume(volume, users, await running.realNodes(), running.ownNodes);
    if (!node) return;
    const nodeName = node.metadata.name!;
    const { dir, names } = await running.listVolumes(nodeName);
    const placed = withPathIn(onNode(volume, node), dir);
    const moves = !live || hostnameOf(live) !== hostnameOf(placed);
    if (moves) writeDurable(moveFile, JSON.stringify(placed));
    // The directory is hidden, so that no backup takes it for a volume.
    const hasNewer = names.includes(name) && existsSync(from);
    const { setAside } = planDelivery(running, name, {
      node: nodeName,
      setAside: hasNewer ? join(dir, `.set-aside-${name}-${Date.now()}`) : undefined,
    });
    if (existsSync(from) && (setAside || !names.includes(name))) {
      const to = { directory: name, asideName: setAside && basename(setAside) };
      for (const line of await running.addVolume(nodeName, to, from)) report(line);
      report(`Node ${nodeName} has got the volume ${name} as it was at the backup`);
      if (setAside) report(`Its newer data is in ${setAside}`);
    }
    if (moves) await replaceVolume(api, placed);
    rmSync(moveFile, { force: true });
  }
  // A backup that reads the volume notices that it is gone, but not that a part of it is.
  await removeTree(join(parent, OBSOLETE));
  if (existsSync(from)) renameSync(from, join(parent, OBSOLETE));
}

/** @throws the first error, after it has tried all volumes */
export async function deliverWaitingVolumes(
  running: RunningCluster,
  report: (line: string) => void,
): Promise<void> {
  const parent = running.dir.file(RESTORED_VOLUMES_DIR);
  const moving = tryReadDir(parent).flatMap((name) =>
    name.startsWith(MOVE_PREFIX) && !name.includes(".", 1) ? name.slice(MOVE_PREFIX.length) : [],
  );
  const errors: unknown[] = [];
  for (const name of new Set([...moving, ...volumeDirsIn(parent)]))
    await deliver(running, name, report).catch((error: unknown) => errors.push(error));
  await removeTree(join(parent, OBSOLETE));
  removeDirIfEmpty(parent);
  if (errors.length > 0) throw errors[0];
}
