// The directory of one unpacked layer. Image stores and the layer cache have the same format.
//
//   diff       the layer's files, as an overlayfs lower directory
//   fits       whether the layer is valid on "any" lower layers or only on the "same" ones. Layers
//              of earlier versions lack this file: their images keep them, and new images do not
//              share them
//   info.json  what another store needs to take the layer (LayerInfo). Layers without it stay in
//              their store
//   size       the size in bytes; written last, so a layer without it is incomplete
//   unsynced   exists until the layer is synced to disk, and is then renamed to "synced"
//              (unsynced.ts)
//
// A layer is named by its diff ID. If its content depends on its lower layers, as the metadata of
// implicit directories does, it is named by the whole chain, and shared only by images with the
// same lower layers.
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { readText } from "../../platform/files.ts";
import { bootId } from "../../platform/process.ts";

/** Where a layer was downloaded. */
export interface LayerOrigin {
  /** The registry's domain, as in the image's name. */
  readonly registry: string;
  readonly repository: string;
  /** The digest of the blob, which may be compressed. */
  readonly blob: string;
}

export interface LayerInfo {
  readonly fits: "any" | "same";
  /** Bytes of file content. */
  readonly size: number;
  /** The number of files and directories below `diff`. A tree with fewer was partly deleted. */
  readonly entries: number;
  /** Absent for a layer that was built or loaded. */
  readonly origin?: LayerOrigin | undefined;
}

export interface FoundLayer {
  readonly name: string;
  readonly dir: string;
}

/** The name of a layer whose unpacked content depends on its lower layers. */
export const chainedName = (lower: readonly string[], diffId: string): string =>
  digestOf([...lower, diffId].join(" "));

export const isComplete = (dir: string): boolean => existsSync(join(dir, "size"));

/**
 * Finds a layer that is valid on these lower layers.
 * @param dirOf returns the directory that a layer of this name would have
 * @param lower the names of the lower layers, lowest first; undefined while some are being unpacked
 */
export function findLayerIn(
  dirOf: (name: string) => string,
  diffId: string,
  lower: readonly string[] | undefined,
): FoundLayer | undefined {
  const fits = isComplete(dirOf(diffId)) ? readText(join(dirOf(diffId), "fits")) : undefined;
  const isValid = fits === "any" || (fits === "same" && lower?.length === 0);
  const name = isValid ? diffId : lower && chainedName(lower, diffId);
  return name !== undefined && isComplete(dirOf(name)) ? { name, dir: dirOf(name) } : undefined;
}

/** Completes a layer in a temporary directory, which the caller then renames. */
export function writeLayerInfo(dir: string, { fits, size, entries, origin }: LayerInfo): void {
  const info: LayerInfo = { fits, size, entries, origin };
  writeFileSync(join(dir, "fits"), fits);
  writeFileSync(join(dir, "info.json"), JSON.stringify({ version: 1, ...info }));
  writeFileSync(join(dir, "unsynced"), bootId());
  writeFileSync(join(dir, "size"), String(size));
}

/**
 * Describes a layer that another process owns. Undefined if it has another format, or a power cut
 * may have damaged it.
 */
export function readLayerInfo(dir: string): LayerInfo | undefined {
  // The absence of the marker proves nothing, because someone may be deleting the directory.
  if (readText(join(dir, "unsynced")) !== bootId() && !existsSync(join(dir, "synced")))
    return undefined;
  try {
    const info = JSON.parse(readText(join(dir, "info.json")) ?? "") as
      | (LayerInfo & { version: number })
      | null;
    return info?.version === 1 ? info : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
