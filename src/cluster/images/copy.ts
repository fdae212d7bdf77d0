// Copies images from the first node to others.

import { join } from "node:path";
import { temporaryDirectory } from "../../platform/temporary-directory.ts";
import { writeArchive } from "../../runtime/build/archive.ts";
import type { ImageTarget, NodeImages } from "../../runtime/targets/target.ts";

/**
 * Copies an image to the nodes that lack it or have a different image under its name. Returns those
 * nodes.
 */
export async function copyImage(
  name: string,
  source: ImageTarget,
  nodes: readonly NodeImages[],
): Promise<NodeImages[]> {
  const [original, ...present] = await Promise.all(
    [source, ...nodes].map((node) => node.find(name)),
  );
  const lacking = nodes.filter(
    (_, i) => original !== undefined && present[i]?.origin !== original.origin,
  );
  if (lacking.length === 0) return [];
  using temporary = await temporaryDirectory("copy");
  const dir = temporary.path;
  const { archive } = writeArchive(
    join(dir, "image.tar"),
    name,
    await source.export(name, { dir }),
  );
  // A build may have replaced the image meanwhile, on every node.
  if ((await source.find(name))?.id !== original!.id) return [];
  const results = await Promise.allSettled(lacking.map((node) => node.import(archive, [])));
  for (const result of results) if (result.status === "rejected") throw result.reason;
  return lacking;
}
