// Removes the earlier builds of an image, which would otherwise pile up during development.
import { parseReference, repository } from "../../api/rules/image-reference.ts";
import { isRunning } from "../../cluster/model/data-dir.ts";
import type { ListedImage } from "../../runtime/targets/target.ts";
import type { OpenNodes } from "./targets.ts";

/** So many stay in any case. A tool may be about to deploy one. */
const KEPT = 5;
/** Tilt makes up a tag for each build. */
const TILT_TAG = /:tilt-(build-\d+|[0-9a-f]{16})$/;

export const repositoryOf = (name: string): string => repository(parseReference(name));

/**
 * The images of the same repositories as `names` that have lost their tag or have only Tilt's,
 * except the newest.
 */
export function earlierBuilds<Image extends ListedImage>(
  images: readonly Image[],
  names: readonly string[],
): Image[] {
  const age = ({ replaced, names }: Image): string => replaced?.time ?? names.toSorted().at(-1)!;
  return [...new Set(names.map(repositoryOf))].flatMap((wanted) => {
    const isEarlier = ({ replaced, names: own }: Image): boolean =>
      own.length === 0
        ? replaced !== undefined && repositoryOf(replaced.name) === wanted
        : own.every((name) => TILT_TAG.test(name) && repositoryOf(name) === wanted) &&
          !own.some((name) => names.includes(name));
    return images
      .filter(isEarlier)
      .sort((a, b) => age(a).localeCompare(age(b), "en", { numeric: true }))
      .slice(0, -KEPT);
  });
}

/** Keeps those that a container uses, or a workload or its rollback history names. */
export async function removeEarlierBuilds(
  nodes: OpenNodes,
  names: readonly string[],
): Promise<void> {
  const cluster = nodes.owner?.cluster;
  // Only a running control plane tells cheaply what the workloads name.
  if (!cluster || cluster.worker || !(isRunning(cluster) || cluster.hasSeparateComponents)) return;
  const earlier = new Set(earlierBuilds(await nodes.list(), names).map(({ id }) => id));
  if (earlier.size === 0) return;
  const { NamedImages } = await import("../../cluster/images/needed.ts");
  const { readWorkloads } = await import("./workloads.ts");
  const named = new NamedImages(await readWorkloads(nodes));
  for (const node of nodes.byName.values())
    for (const id of (await named.usersOn(node)).keys()) earlier.delete(id);
  if (earlier.size === 0) return;
  for (const { id, node } of await nodes.listUnused()) if (earlier.has(id)) await node.remove(id);
}
