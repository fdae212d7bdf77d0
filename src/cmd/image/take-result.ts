// Takes an image from Docker, Podman or Buildah: its new layers, or else all of it.
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import type { BuildResult } from "../../cluster/images/builders/builder.ts";
import { isScratchCluster } from "../../cluster/model/scratch-cluster.ts";
import { type FileFinder, filesOfArchive } from "../../runtime/build/nothing-to-run.ts";
import { FullDiskError } from "./deliver.ts";
import { repositoryOf } from "./earlier-builds.ts";
import type { OpenNodes } from "./targets.ts";

interface Destination {
  scratch: string;
  names: readonly string[];
  /** Undefined if the image is saved to a file. */
  importer: OpenNodes | undefined;
  importOrSave(archive: string, files?: FileFinder): Promise<void>;
}

/** A first push costs more than an export, and a temporary cluster mostly gets each image once. */
async function expectsRebuilds(nodes: OpenNodes, [name]: readonly string[]): Promise<boolean> {
  if (!isScratchCluster(nodes.owner?.dir.path ?? "")) return true;
  const present = (await nodes.list()).flatMap(({ names }) => names);
  return present.map(repositoryOf).includes(repositoryOf(name!));
}

async function partialArchive(
  result: BuildResult,
  { importer, names, scratch }: Destination,
): Promise<string | undefined> {
  const held = importer && (await expectsRebuilds(importer, names)) && (await importer.layers());
  if (!held) return undefined;
  const { archiveOfNewLayers } = await import("../../cluster/images/builders/new-layers.ts");
  return await archiveOfNewLayers(result, new Set(held), scratch);
}

export async function takeResult(result: BuildResult, destination: Destination): Promise<void> {
  const { scratch, importOrSave } = destination;
  async function take(archive: string): Promise<void> {
    // The files are only for a warning. The import reports a damaged archive.
    const files = filesOfArchive(archive, mkdtempSync(join(scratch, "files-")));
    await importOrSave(archive, await files.catch(() => undefined));
  }
  const partial = await partialArchive(result, destination);
  try {
    if (partial) return await take(partial);
  } catch (error) {
    // Otherwise a node may have lost a layer, or have it only on top of other layers.
    if (error instanceof FullDiskError) throw error;
  }
  const whole = join(scratch, "image.tar");
  await result.save(whole);
  await take(whole);
}
