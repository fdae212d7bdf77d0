// Applies image operations to several nodes at once.

import { parseReference, repository } from "../../api/rules/image-reference.ts";
import { removeAbandonedDirectories } from "../../platform/temporary-directory.ts";
import type { ImageTarget, ListedImage, Login, NodeImages } from "../../runtime/targets/target.ts";
import { copyImage } from "./copy.ts";

export interface ImageOnNode extends ListedImage {
  node: NodeImages;
}

export interface ClusterImages extends ImageTarget {
  /**
   * Pulls an image on the first node, and where possible on the others. Resolves to whether all
   * nodes now have the same image.
   */
  pullBase(name: string): Promise<boolean>;
  /**
   * Whether every node has this image under this name. `id` is the digest of its config, or of its
   * manifest or index.
   */
  hasImage(name: string, id: string): Promise<boolean>;
  /** The IDs of the images that a container on any node uses, and of the built-in ones. */
  usedIds(): Promise<ReadonlySet<string>>;
  /** Each node's images that no container on any node uses. */
  listUnused(): Promise<ImageOnNode[]>;
}

/** Combines nodes into one target. Writes go to every node, and reads to the first. */
export function combineNodes(first: ImageTarget, others: readonly NodeImages[]): ClusterImages {
  const onAllNodes = <T>(call: (node: NodeImages) => Promise<T>) =>
    Promise.all([first, ...others].map(call));
  /**
   * Throws if the first node cannot pull the image. Returns the other nodes on which the pull
   * failed.
   */
  async function pullWherePossible(name: string, login?: Login): Promise<NodeImages[]> {
    const [, results] = await Promise.all([
      first.pull(name, login),
      Promise.allSettled(others.map((node) => node.pull(name, login))),
    ]);
    return others.filter((_, i) => results[i]!.status === "rejected");
  }
  async function listUnused(): Promise<ImageOnNode[]> {
    const nodes = await onAllNodes(async (node) => ({
      node,
      images: await node.list(),
      unused: await node.unused(),
    }));
    // Keep images that any node uses: a pod may move to another node, and an imported image cannot
    // be pulled again.
    const needed = new Set(
      nodes.flatMap(({ images, unused }) =>
        images.flatMap(({ id, names }) => (unused.includes(id) ? [] : [id, ...names])),
      ),
    );
    const isNeeded = ({ id, names }: ListedImage): boolean =>
      [id, ...names].some((name) => needed.has(name));
    return nodes.flatMap(({ node, images }) =>
      images.filter((image) => !isNeeded(image)).map((image) => ({ ...image, node })),
    );
  }
  return {
    import: async (file, names) => (await onAllNodes((node) => node.import(file, names)))[0]!,
    remove: async (name) => (await onAllNodes((node) => node.remove(name))).includes(true),
    async pull(name, login) {
      // A pull that was killed after its copy leaves nothing to repeat, but its directory.
      await removeAbandonedDirectories();
      // Copy the image to nodes that cannot pull it, such as those whose localhost is not the
      // machine's.
      await copyImage(name, first, await pullWherePossible(name, login));
    },
    transfers: async () => (await onAllNodes((node) => node.transfers())).flat(),
    unused: () => first.unused(),
    list: () => first.list(),
    replacedSize: () => first.replacedSize(),
    find: (name) => first.find(name),
    async layers() {
      const lists = await onAllNodes((node) => node.layers());
      if (lists.includes(undefined)) return undefined;
      return [...lists.map((list) => new Set(list)).reduce((a, b) => a.intersection(b))];
    },
    base: (name, scratch) => first.base(name, scratch),
    export: (name, options) => first.export(name, options),
    async pullBase(name) {
      await pullWherePossible(name);
      const ids = await onAllNodes(async (node) => (await node.find(name))?.id);
      return ids.every((id) => id === ids[0]);
    },
    async hasImage(name, id) {
      const byDigest = `${repository(parseReference(name))}@${id}`;
      const results = await onAllNodes(async (node) => {
        const found = await node.find(name);
        return (
          found !== undefined && (found.id === id || found.id === (await node.find(byDigest))?.id)
        );
      });
      return results.every(Boolean);
    },
    async usedIds() {
      const used = await onAllNodes(async (node) => {
        const unused = new Set(await node.unused());
        return (await node.list()).map(({ id }) => id).filter((id) => !unused.has(id));
      });
      return new Set(used.flat());
    },
    listUnused,
    [Symbol.asyncDispose]: async () =>
      void (await onAllNodes(async (node) => node[Symbol.asyncDispose]())),
  };
}

export interface ImageOnNodes extends ListedImage {
  /** The names of the nodes that have the image. */
  nodes: string[];
}

/** Lists the images of all nodes. Images with the same ID and names are merged. */
export async function listNodeImages(
  targets: ReadonlyMap<string, NodeImages>,
): Promise<ImageOnNodes[]> {
  const found = new Map<string, ImageOnNodes>();
  for (const [node, target] of targets) {
    for (const image of await target.list()) {
      const key = JSON.stringify([image.id, [...image.names].sort()]);
      const existing = found.get(key);
      if (existing) existing.nodes.push(node);
      else found.set(key, { ...image, nodes: [node] });
    }
  }
  return [...found.values()];
}
