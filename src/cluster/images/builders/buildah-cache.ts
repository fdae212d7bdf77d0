// Chooses what leaves Buildah's cache when it has grown too large. Pure.

import { GIB } from "../../../platform/byte-size.ts";
import { sum } from "../../../platform/sum.ts";

export const MAX_CACHE_SIZE = 5 * GIB;

/** An entry of containers/storage's layers.json. */
export interface StoredLayer {
  id: string;
  parent?: string;
  "diff-size"?: number;
}

/** An entry of its images.json. */
export interface StoredImage {
  id: string;
  names?: string[];
  /** The ID of its top layer. */
  layer?: string;
  created?: string;
}

export type Driver = "overlay" | "vfs";

/** In bytes. With vfs, each layer is a copy of all that are below it. */
export function cacheSize(layers: readonly StoredLayer[], driver: Driver): number {
  const sizes = new Map<string, number>();
  // A parent is listed before its children.
  for (const { id, parent = "", "diff-size": size = 0 } of layers)
    sizes.set(id, size + (driver === "vfs" ? (sizes.get(parent) ?? 0) : 0));
  return sum(sizes.values());
}

/**
 * The unnamed images that no other is built on, oldest first.
 * @param before only images that were created before this time, in milliseconds since 1970
 */
export function evictionOrder(
  images: readonly StoredImage[],
  layers: readonly StoredLayer[],
  before: number,
): string[] {
  const parents = new Set(layers.map(({ parent }) => parent));
  const timeOf = ({ created }: StoredImage): number => Date.parse(created ?? "") || 0;
  return images
    .filter((image) => !image.names?.length && !parents.has(image.layer ?? ""))
    .filter((image) => timeOf(image) < before)
    .sort((a, b) => timeOf(a) - timeOf(b))
    .map(({ id }) => id);
}
