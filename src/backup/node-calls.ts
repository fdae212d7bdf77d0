// What a node does for `backup` and `restore` on another machine. running-cluster.ts makes the calls.
import { createReadStream, rmSync } from "node:fs";
import { dirname } from "node:path";
import { uploadPath } from "../cluster/images/endpoint.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir } from "../cluster/model/data-dir.ts";
import { RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import { type NodeHome, nodeHomes, volumesDirOf } from "../cluster/model/node-layout.ts";
import { decodeArchive, encodeArchive } from "./archive.ts";
import { LocalImages } from "./images.ts";
import { readVolumes } from "./read-volumes.ts";
import { type Destination, receiveVolume } from "./receive-volume.ts";
import type { BackupPart } from "./state.ts";
import { provisionedSources, volumeDirsIn } from "./volume-sources.ts";

export type ReadRequest =
  /** The names of PersistentVolumes. Their entries are below RESTORED_VOLUMES_DIR. */
  | { volumes: readonly string[] }
  /** The names and IDs of images, and the directory of their entries. */
  | { images: readonly string[]; imagesDir: string };

export interface VolumeList {
  /** The parent directory of the node's volumes. */
  dir: string;
  names: string[];
}

export type NodeCall =
  | { method: "read"; args: ReadRequest }
  | { method: "list"; args: object }
  /** The upload is an archive with one volume. The result has lines for the user. */
  | { method: "receive"; args: Destination & { upload: string } };

export function listVolumes(home: NodeHome): VolumeList {
  const dir = volumesDirOf(home);
  return { dir, names: volumeDirsIn(dir) };
}

async function* read(
  dir: DataDir,
  cluster: ClusterFile,
  home: NodeHome,
  request: ReadRequest,
): AsyncGenerator<BackupPart> {
  if ("volumes" in request) {
    const sources = provisionedSources(home, undefined, RESTORED_VOLUMES_DIR).filter(
      ({ volumes }) => request.volumes.includes(volumes[0]!),
    );
    return yield* readVolumes(dir, cluster, [[home, sources]]);
  }
  await using local = await LocalImages.open(dir, cluster, () => true);
  if (!local) return;
  local.narrow(request.images);
  yield* local.read(request.imagesDir);
  yield { type: "images", names: local.names, references: local.references };
}

/** Yields the response: an archive for `read`, and otherwise JSON. */
export async function* serveNodeCall(nodeDir: string, call: NodeCall): AsyncGenerator<Uint8Array> {
  const dir = new DataDir(dirname(nodeDir));
  const cluster = dir.readActive();
  const home = cluster && nodeHomes(dir, cluster).find((each) => each.dir === nodeDir);
  if (!home) throw new Error(`${nodeDir} is not the directory of a node`);
  if (call.method === "read") yield* encodeArchive(read(dir, cluster, home, call.args));
  else if (call.method === "list") yield Buffer.from(JSON.stringify(listVolumes(home)));
  else if (call.method === "receive") {
    const file = uploadPath(nodeDir, call.args.upload);
    using _ = { [Symbol.dispose]: () => rmSync(file, { force: true }) };
    const parts = decodeArchive(createReadStream(file), "the upload");
    const notes = await receiveVolume(home, call.args, parts);
    yield Buffer.from(JSON.stringify(notes));
  } else throw new Error("invalid call");
}
