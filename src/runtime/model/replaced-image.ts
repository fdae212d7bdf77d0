// Images whose last tag another image took, and how the CRI, which has no field for it, carries that.

const NAME = "kubun.dev/replaced-name";
const TIME = "kubun.dev/replaced-time";
const SIZE = "kubun.dev/replaced-size";

export interface Replacement {
  /** The tag that the image had. */
  name: string;
  /** When it lost that tag, in RFC 3339 format. */
  time: string;
}

export interface SizedReplacement extends Replacement {
  /** Bytes of the layers that only replaced images have. A layer counts for one of them. */
  size: number;
}

interface LayeredImage {
  id: string;
  layers: readonly string[];
  replaced?: Replacement;
}

/** Returns the replacements of a node's images, by image ID. */
export function sizeReplacements(
  images: readonly LayeredImage[],
  sizeOf: (layer: string) => number,
): Map<string, SizedReplacement> {
  const counted = new Set(images.flatMap(({ layers, replaced }) => (replaced ? [] : layers)));
  const result = new Map<string, SizedReplacement>();
  for (const { id, layers, replaced } of images) {
    if (replaced === undefined) continue;
    let size = 0;
    for (const layer of layers) {
      if (!counted.has(layer)) size += sizeOf(layer);
      counted.add(layer);
    }
    result.set(id, { ...replaced, size });
  }
  return result;
}

export const totalSize = (replacements: readonly (SizedReplacement | undefined)[]): number =>
  replacements.reduce((sum, each) => sum + (each?.size ?? 0), 0);

export const replacementAnnotations = (replaced?: SizedReplacement): Record<string, string> =>
  replaced ? { [NAME]: replaced.name, [TIME]: replaced.time, [SIZE]: String(replaced.size) } : {};

export function replacementOf(
  annotations: Record<string, string> = {},
): SizedReplacement | undefined {
  const { [NAME]: name, [TIME]: time, [SIZE]: size = "0" } = annotations;
  return name && time ? { name, time, size: Number(size) } : undefined;
}
