// Imports an image into a cluster's nodes, for `image build`, `load` and `import`.
import { statfsSync } from "node:fs";
import type { ClusterImages } from "../../cluster/images/nodes.ts";
import { isOutOfSpace } from "../../cluster/model/full-disk.ts";
import { nodeHome } from "../../cluster/model/node-layout.ts";
import { isError, problem } from "../../cluster/model/problems.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { formatFreeSpace } from "../../platform/byte-size.ts";
import { removeEarlierBuilds } from "./earlier-builds.ts";
import { withTransferProgress } from "./progress.ts";
import { replacedSpaceWarning } from "./replaced-space.ts";
import type { OpenNodes } from "./targets.ts";

export const warn = (message: string): void => void process.stderr.write(`Warning: ${message}.\n`);

export class FullDiskError extends Error {}

export type Nodes = ClusterImages & Pick<OpenNodes, "owner">;

/** The runtime's error names only the archive, which may be on another disk. */
async function withFullDisk(error: unknown, { owner }: Nodes): Promise<unknown> {
  if (!isOutOfSpace(error)) return error;
  // The disk of another machine's node is known only by that node's name.
  if (!owner || error.message.startsWith("node "))
    return new FullDiskError(`the image does not fit on the node: ${error.message}`, {
      cause: error,
    });
  const { dir, runtimeDir } = nodeHome(owner.dir, owner.cluster, 0);
  const path = runtimeDir === dir ? owner.dir.path : owner.dir.file("runtime-fs");
  const { usageProblems } = await import("../../cluster/health/data-dir.ts");
  const usage = statfsSync(path);
  // The import has already removed what it had written.
  const { message, remedy } =
    usageProblems(path, usage).find(isError) ??
    problem("DiskNearlyFull", path, formatFreeSpace(usage.bavail * usage.bsize));
  return new FullDiskError(`the image does not fit: ${message}: ${remedy}`, { cause: error });
}

/** Resolves to the names of the archive's images. */
export async function importInto(
  nodes: Nodes,
  archive: string,
  names: readonly string[],
): Promise<string[]> {
  try {
    return [
      ...new Set(await withTransferProgress("importing", nodes, nodes.import(archive, names))),
    ];
  } catch (error) {
    throw await withFullDisk(error, nodes);
  }
}

/** Prints the names of imported images and of their cluster, and removes their earlier builds. */
export async function finishImport(
  nodes: OpenNodes,
  names: readonly string[],
  isQuiet = false,
): Promise<void> {
  for (const name of names) process.stdout.write(`${name}\n`);
  // The import has succeeded, whatever fails from here on.
  await removeEarlierBuilds(nodes, names).catch(({ message }: Error) =>
    warn(`earlier builds were not removed: ${message}`),
  );
  const warning = replacedSpaceWarning(await nodes.replacedSize().catch(() => 0));
  if (warning !== undefined) warn(warning);
  if (nodes.owner && !isQuiet)
    process.stderr.write(`Imported into ${clusterTitle(nodes.owner.dir)}.\n`);
}

/** Where `load` and `import` put images. The nodes are opened once the arguments are checked. */
export interface ImportDestination<Target extends Nodes> {
  open(): Promise<Target>;
  onImported(nodes: Target, names: readonly string[]): Promise<void> | void;
}
