// The work on a layer's bytes and files, which runs in worker threads (threads.ts).
import { createHash } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import { unpackArchive } from "./archive-files.ts";
import { decompressed, hashed } from "./compression.ts";
import { unpackLayer } from "./layer.ts";
import type { LayerInfo } from "./layer-dir.ts";
import {
  copyLayerTree,
  hasOutsideLinks,
  makeLayerRoot,
  summarizeTree,
  type TreeSummary,
} from "./layer-tree.ts";
import { MergedLayers } from "./merged-layers.ts";

/** Bytes of one read: few enough to stay in the CPU's cache while they are hashed and written. */
const CHUNK = 256 << 10;

/** What a task can ask the thread that started it. A rejection ends the task. */
export interface Questions {
  /**
   * Resolves with the number of bytes that can be read after the first `offset`, as soon as there
   * are any; 0 at the end.
   */
  bytesAfter(offset: number): Promise<number>;
  /** Resolves with the directories of the lower layers, topmost first, once they are unpacked. */
  lowerDirs(): Promise<string[]>;
}

/** Reads a part of a file that may still be growing. Each chunk overwrites the previous one. */
async function* follow(
  file: string,
  start: number,
  { bytesAfter }: Questions,
): AsyncGenerator<Buffer> {
  const chunk = Buffer.allocUnsafe(CHUNK);
  let fd: number | undefined;
  let offset = 0;
  try {
    for (let left = await bytesAfter(0); left > 0; left ||= await bytesAfter(offset)) {
      fd ??= openSync(file, "r");
      const length = readSync(fd, chunk, 0, Math.min(left, CHUNK), start + offset);
      if (length === 0) throw new Error("the file was truncated while it was read");
      offset += length;
      left -= length;
      yield chunk.subarray(0, length);
    }
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

interface UnpackRequest {
  /** Has the layer's tar, plain or compressed, at the offset `start`. */
  file: string;
  start: number;
  diffId: string;
  /** The directory to create. */
  diff: string;
}

export const tasks = {
  /**
   * Decompresses, hashes and unpacks a layer in one pass. @throws Error if the content does not
   * match `diffId`.
   */
  async unpack(
    { file, start, diffId, diff }: UnpackRequest,
    questions: Questions,
  ): Promise<LayerInfo> {
    makeLayerRoot(diff);
    let lower: MergedLayers | undefined;
    const lowerLayers = async (): Promise<MergedLayers> => {
      lower ??= new MergedLayers(await questions.lowerDirs());
      return lower;
    };
    const hash = createHash("sha256");
    const tar = await decompressed(follow(file, start, questions));
    const size = await unpackLayer(hashed(tar, hash), diff, lowerLayers);
    const digest = `sha256:${hash.digest("hex")}`;
    if (digest !== diffId)
      throw new Error(`layer is corrupt: its digest is ${digest}, expected ${diffId}`);
    return { fits: lower === undefined ? "any" : "same", size, ...summarizeTree(diff) };
  },

  async copy({ from, to }: { from: string; to: string }): Promise<TreeSummary> {
    copyLayerTree(from, to);
    return summarizeTree(to);
  },

  summarize: async (layer: { diff: string; linksToHost?: boolean }): Promise<TreeSummary> =>
    summarizeTree(layer.diff, layer.linksToHost),

  hasOutsideLinks: async (diff: string): Promise<boolean> => hasOutsideLinks(diff),

  extract: ({
    file,
    directory,
  }: {
    file: string;
    directory: string;
  }): Promise<Map<string, string>> => unpackArchive(file, directory),
};

export type Tasks = typeof tasks;
