// Gives a cluster's nodes the images of a backup that a namespace needs and they lack.
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeObject } from "../../api/object.ts";
import { NamedImages, refersTo } from "../../cluster/images/needed.ts";
import { RESTORED_IMAGES_PREFIX } from "../../cluster/model/layout.ts";
import { tryReadDir } from "../../cluster/model/state-dir.ts";
import { readJson } from "../../platform/files.ts";
import { originOf, parseStoredConfig } from "../../runtime/images/oci.ts";
import { isBuiltIn } from "../../runtime/targets/runtime.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";
import { nameOfUntagged } from "../images.ts";

/** By the name or ID that a workload uses, the nodes that lack the image. */
export type LackedImages = Map<string, NodeImages[]>;

export async function findLackedImages(
  objects: readonly KubeObject[],
  nodes: readonly NodeImages[],
): Promise<LackedImages> {
  const lacked: LackedImages = new Map();
  // A workload may have a name that no runtime accepts.
  for (const name of new NamedImages(objects).names)
    for (const node of isBuiltIn(name) ? [] : nodes)
      if (!(await node.find(name).catch(() => undefined))) lacked.getOrInsert(name, []).push(node);
  return lacked;
}

const subdirectories = (dir: string): string[] => tryReadDir(dir).map((name) => join(dir, name));

/**
 * A name that a node has is newer than the backup's, and stays. Returns the imported images' names.
 * @param dir has the backup's directories of images
 */
export async function importLackedImages(dir: string, lacked: LackedImages): Promise<string[]> {
  const newestFirst = tryReadDir(dir)
    .filter((name) => name.startsWith(RESTORED_IMAGES_PREFIX))
    .sort()
    .reverse();
  const imported = new Set<string>();
  for (const image of newestFirst
    .flatMap((top) => subdirectories(join(dir, top)))
    .flatMap(subdirectories)) {
    const tags = readJson<{ RepoTags: string[] }[]>(join(image, "manifest.json"))![0]!.RepoTags;
    const config = readFileSync(join(image, "config.json"));
    const id = `sha256:${hash("sha256", config)}`;
    const origin = originOf(id, parseStoredConfig(config));
    for (const [name, nodes] of lacked) {
      if (![id, origin, ...tags].some((each) => refersTo(name, each))) continue;
      for (const node of nodes) {
        if (await node.find(name)) continue;
        const free: string[] = [];
        for (const tag of tags) if (!(await node.find(tag))) free.push(tag);
        await node.import(image, free.length > 0 ? free : [nameOfUntagged(origin)]);
        imported.add(tags[0]!);
      }
    }
  }
  return [...imported];
}
