// Makes a stopped cluster out of a state, in a directory that holds nothing yet.
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, renameSync, rmdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { check, libc, tryLock } from "../../platform/ffi.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { clusterOfOne, createStore, REVISION_BUMP, stateOf } from "../../store/backup/create.ts";
import { NO_LEASE, Version } from "../../store/mvcc/types.ts";
import { planeDir } from "../control-plane/several.ts";
import { markGrowing } from "../control-plane/store-growth.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeV6, rangesOf } from "../model/dual-stack.ts";
import { nodeName, podCidrOf } from "../model/node-layout.ts";
import { makeDirectories } from "../model/owner.ts";
import { copyOf, networksFor } from "./adapt.ts";
import { CannotRenumber, type Move, renumber, swapPodCidrs } from "./renumber.ts";
import { type Header, type Part, prefixOf, type StoredObject } from "./state.ts";
import { TreeWriter } from "./write-tree.ts";

export interface WriteOptions {
  name?: string | undefined;
  /** As the flags of `up` take them. By default the original's, unless this machine uses those. */
  podCidr?: string | undefined;
  serviceCidr?: string | undefined;
  /** Called before anything is read beyond the header; throws to refuse. */
  accept?(header: Header): void;
  /** Gets lines for the user. */
  note(line: string): void;
}

const STAGING = ".kubun-restoring";
/** The one lease of all objects that expire. */
const EXPIRING = 1n;

/** Below the prefix: what says which control planes run, and would lead clients of the copy to the original. */
const OF_CONTROL_PLANES =
  /^(masterleases\/|configmaps\/kube-system\/kubun-control-planes$|endpointslices\/kube-system\/kube-dns-|leases\/kube-system\/kube-(controller-manager|scheduler)$)/;

function checkEmpty(dir: DataDir): void {
  if (existsSync(dir.file("cluster.json")))
    throw new UsageError(
      `${dir.path} already holds a cluster: restore under another --name or --data-dir, or delete that one first with 'kubun down --purge'`,
    );
  const others = dir.contents().filter((name) => name !== STAGING);
  if (others.length > 0) throw new UsageError(`${dir.path} is not empty (${others.slice(0, 3).join(", ")}): choose another directory`);
}

/** The cluster and its objects in the networks that it gets here. */
function moveNetworks(cluster: ClusterFile, objects: StoredObject[], options: WriteOptions): [ClusterFile, StoredObject[]] {
  const moved = { ...cluster, ...networksFor(cluster, options) };
  const moves = (["podCidr", "serviceCidr"] as const)
    .flatMap((kind) => rangesOf(cluster, kind).map((from, i): Move => [from, rangesOf(moved, kind)[i]!]))
    .filter(([from, to]) => from !== to);
  try {
    const renumbered = renumber(objects, prefixOf(cluster), moves);
    const why = options.podCidr || options.serviceCidr ? "" : ", because this machine already uses that network";
    for (const [from, to] of moves) options.note(`Addresses in ${from} were moved to ${to}${why}.`);
    return [moved, renumbered];
  } catch (error) {
    if (!(error instanceof CannotRenumber)) throw error;
    if (options.podCidr || options.serviceCidr) throw new UsageError(`the cluster's networks can't be changed: ${error.message}`);
    options.note(
      `The cluster starts only while nothing else uses ${moves.map(([from]) => from).join(" and ")}: its networks can't be changed, because ${error.message}.`,
    );
    return [cluster, objects];
  }
}

/** A machine that had joined becomes the cluster's first, whose node has the first part of the pod network. */
function asFirstMachine(cluster: ClusterFile, objects: StoredObject[]): StoredObject[] {
  if (!cluster.joinedControlPlane) return objects;
  const first = [podCidrOf(cluster.podCidr, 0), ...(cluster.ipv6?.podCidr ? [nodeV6(cluster.ipv6.podCidr, 0).podCidr] : [])];
  return swapPodCidrs(objects, prefixOf(cluster), nodeName(cluster, 0), first);
}

async function writeStore(path: string, objects: readonly StoredObject[], revision: number): Promise<void> {
  const versions = objects.map(
    (o) => new Version(o.key, o.value, o.createRevision, o.modRevision, o.version, o.isLeased ? EXPIRING : NO_LEASE, 0),
  );
  await createStore(path, stateOf(versions, revision + REVISION_BUMP), clusterOfOne("kubun"));
}

export interface Written {
  cluster: ClusterFile;
  header: Header;
  objects: number;
}

async function stage(parts: AsyncIterable<Part>, staging: string, options: WriteOptions): Promise<Written> {
  using tree = new TreeWriter(staging);
  const all: StoredObject[] = [];
  let header: Header | undefined;
  let revision = 0;
  for await (const part of parts) {
    if (part.type === "entry") tree.add(part);
    else if (part.type === "data") tree.write(part);
    else if (part.type === "objects") {
      for (const object of part.objects) all.push(object);
      revision = part.revision;
    } else {
      header = part;
      options.accept?.(header);
    }
  }
  tree.finish();
  if (!header || all.length === 0) throw new Error("the backup has no Kubernetes objects");
  if (tree.lostXattrs.size > 0) options.note(`These extended attributes could not be set here: ${[...tree.lostXattrs].join(", ")}.`);
  const { length } = prefixOf(header.cluster);
  const wanted = all.filter(({ key }) => !OF_CONTROL_PLANES.test(Buffer.from(key).toString("latin1", length)));
  const [cluster, objects] = moveNetworks(
    copyOf(header.cluster, options.name, options.note),
    asFirstMachine(header.cluster, wanted),
    options,
  );
  await writeStore(join(staging, "etcd"), objects, revision);
  return { cluster, header, objects: objects.length };
}

/**
 * All is built aside, and becomes a cluster only after the last part has been read. A failure leaves the directory as it was.
 *
 * @throws UsageError if the directory holds anything
 */
export async function writeState(parts: AsyncIterable<Part>, dir: DataDir, options: WriteOptions): Promise<Written> {
  checkEmpty(dir);
  makeDirectories(dirname(dir.path));
  const isNew = mkdirSync(dir.path, { recursive: true, mode: 0o700 }) !== undefined;
  const fd = openSync(dir.path, "r");
  using _closed = { [Symbol.dispose]: () => closeSync(fd) };
  if (!tryLock(fd)) throw new UsageError(`another 'kubun restore' is writing to ${dir.path}`);
  const staging = dir.file(STAGING);
  let written: Written;
  try {
    await removeTree(staging);
    mkdirSync(staging, { mode: 0o700 });
    written = await stage(parts, staging, options);
    check(libc().syncfs(fd), `syncfs ${dir.path}`);
    checkEmpty(dir);
  } catch (error) {
    await removeTree(staging);
    if (isNew && readdirSync(dir.path).length === 0) rmdirSync(dir.path);
    throw error;
  }
  for (const name of readdirSync(staging)) renameSync(join(staging, name), dir.file(name));
  rmdirSync(staging);
  // The first control plane takes the store over, and adds the others as new members.
  if ((written.cluster.controlPlanes ?? 1) > 1) markGrowing(dir, planeDir(0));
  dir.write(written.cluster);
  return written;
}
