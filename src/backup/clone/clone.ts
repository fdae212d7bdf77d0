// Creates a stopped cluster with a copy of another's objects, images and volumes. The two share no
// mutable state.

import { cpSync, existsSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { clustersToAvoid } from "../../cluster/catalog/catalog.ts";
import type { ClusterFile, Operation } from "../../cluster/model/cluster-file.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { MANIFEST_EDITS_DIR } from "../../cluster/model/manifest-edits.ts";
import { nodeHomes, nodeName } from "../../cluster/model/node-layout.ts";
import { relativeKeyOf, type StoredObject } from "../../cluster/model/stored-object.ts";
import { prepareEncryptionForEmptyStore } from "../../cluster/spec/encryption.ts";
import { SPEC_FILES_DIR } from "../../components/model/paths.ts";
import { plural } from "../../platform/plural.ts";
import { ownProvisioners } from "../adapt.ts";
import { notePoliciesWithApiPort } from "../api-port.ts";
import { openClusterEncryption } from "../encryption.ts";
import { Survey } from "../inventory.ts";
import { markingMissingData, noteWaitingVolumes, relocatingVolumes } from "../missing.ts";
import { checkNotDeleted } from "../read-state.ts";
import { findSources } from "../read-volumes.ts";
import { detached } from "../separate.ts";
import { keepApart } from "../separation.ts";
import { asFirstMachine, createCluster } from "../write-state.ts";
import { withoutIdentity } from "./identity.ts";
import { copyManifestEdits } from "./manifest-edits.ts";
import { copyImages, copyVolumes } from "./node-files.ts";
import type { Snapshot } from "./rewind.ts";
import { cloneSettings } from "./settings.ts";
import { readSource, type SourceOptions } from "./source.ts";

export interface CloneOptions extends SourceOptions {
  name?: string | undefined;
  /** The value of `shareFlag`. */
  share?: readonly string[];
  /** Recorded with the clone, for a command that has more to do. */
  operation?: Operation | undefined;
}

/** Copies the files that the spec names, which may exist only in the source's data directory. */
function copySpecFiles(source: DataDir, clone: DataDir): void {
  if (existsSync(source.file(SPEC_FILES_DIR)))
    cpSync(source.file(SPEC_FILES_DIR), clone.file(SPEC_FILES_DIR), { recursive: true });
}

/** Warns the user about PersistentVolumes whose data was not copied into the clone's directory. */
async function noteOutsideVolumes(
  { objects, prefix }: Snapshot,
  survey: Survey,
  clone: DataDir,
  cluster: ClusterFile,
  note: CloneOptions["note"],
): Promise<void> {
  const names = objects.flatMap(
    (object) => /^persistentvolumes\/(.+)$/.exec(relativeKeyOf(object, prefix))?.[1] ?? [],
  );
  await using held = new AsyncDisposableStack();
  const copied = new Set(survey.volumes(await findSources(clone, cluster, survey, held)).held);
  const outside = names.filter((name) => !copied.has(name));
  if (outside.length > 0)
    note(
      `The data of ${plural(outside.length, "volume")} is not in the source's directory and was not copied: ${outside.join(", ")}.`,
    );
}

/** Returns a description of what was copied. */
async function copyNodeFiles(
  source: DataDir,
  cluster: ClusterFile,
  clone: DataDir,
  survey: Survey,
  note: CloneOptions["note"],
): Promise<{ copied: string[]; volumes: number }> {
  if (nodeHomes(source, cluster).length === 0) return { copied: [], volumes: 0 };
  const { length: volumes } = await copyVolumes(source, cluster, clone, survey, note);
  if (cluster.runtime === "containerd" || cluster.runtime === "external")
    note(
      "Only the embedded runtime's images are cloned: the clone pulls its own, and local ones have to be imported again.",
    );
  const images = await copyImages(source, clone);
  return {
    copied: [
      images === undefined ? "all images" : plural(images, "image"),
      plural(volumes, "volume"),
    ],
    volumes,
  };
}

async function encrypt(
  objects: StoredObject[],
  prefix: string,
  cluster: ClusterFile,
  dir: DataDir,
): Promise<StoredObject[]> {
  const encryption = await openClusterEncryption(cluster, dir.path);
  if (!encryption) return objects;
  using _ = { [Symbol.dispose]: () => encryption.close() };
  return objects.map((o) => ({
    ...o,
    value: encryption.seal(prefix, relativeKeyOf(o, prefix), o.value),
  }));
}

/**
 * Clones a cluster into `dir`, and describes what was copied. The clone's first start creates a new
 * CA and service account key.
 * @throws UsageError if `dir` is not empty
 */
export async function cloneCluster(
  source: DataDir,
  original: ClusterFile,
  dir: DataDir,
  options: CloneOptions,
): Promise<string> {
  const { name, note } = options;
  if (dir.path === source.path)
    throw new UsageError("a cluster can't be cloned onto itself: choose another name for the copy");
  if (dir.path.startsWith(`${source.path}/`))
    throw new UsageError(`${dir.path} is inside the source's data directory: choose another`);
  let copied: string[] = [];
  await createCluster(dir, async () => {
    // Objects come first, so that every volume they refer to exists by the time volumes are read.
    const survey = new Survey(source, original);
    const snapshot = await readSource(source.path, original, options);
    survey.add(snapshot.objects);
    const { prefix, revision } = snapshot;
    const settings = cloneSettings(original, name, note);
    const cluster = { ...settings, encryptionKey: prepareEncryptionForEmptyStore(settings, dir) };
    copySpecFiles(source, dir);
    copyManifestEdits(source.path, dir.path, note);
    const files = await copyNodeFiles(source, original, dir, survey, note);
    checkNotDeleted(source, original);
    await noteOutsideVolumes(snapshot, survey, dir, cluster, note);
    noteWaitingVolumes(dir, note);
    notePoliciesWithApiPort(snapshot, original, note);
    const ownNodes = new Set(
      nodeHomes(source, original).map(({ index }) => nodeName(original, index)),
    );
    const provisioners = await ownProvisioners(cluster);
    const cloned = withoutIdentity(
      asFirstMachine(original, snapshot.objects)
        .map((object) => detached(object, prefix, nodeName(original, 0), provisioners))
        .map(markingMissingData(dir, cluster))
        .map(relocatingVolumes(dir, cluster, true)),
      prefix,
      ownNodes,
    );
    const dirs = { source: source.path, copy: dir.path };
    const objects = await keepApart(cloned, original, dirs, options);
    copied = [plural(objects.length, "object"), ...files.copied];
    return {
      cluster: { ...cluster, operation: options.operation },
      objects,
      revision,
      hasUnsyncedFiles:
        files.volumes > 0 ||
        ["registry", MANIFEST_EDITS_DIR].some((name) => existsSync(dir.file(name))),
      // Stopped clusters' CIDRs are avoided too, so that all clusters can run at once later.
      reservedClusters: () => [{ ...original, dataDir: source.path }, ...clustersToAvoid()],
      encrypt: (moved) => encrypt(moved, prefix, cluster, dir),
      note,
    };
  });
  return copied.join(", ");
}
