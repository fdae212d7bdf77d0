// Writes the files that the spec needs in the data directory, and reads those that it names for the nodes.
import { existsSync } from "node:fs";
import type { NodeArguments } from "../components/node.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { hasArguments, hasNodeArguments } from "../model/spec.ts";
import { prepareEncryption } from "../spec/encryption.ts";
import { copyInputs } from "../spec/files.ts";

/** Returns the cluster as it has to be recorded before the API server starts. */
export async function prepareSpec(cluster: ClusterFile, dir: DataDir): Promise<ClusterFile> {
  if (hasArguments(cluster) || existsSync(dir.file("spec-files"))) await copyInputs(cluster, dir.path);
  return { ...cluster, encryptionKey: prepareEncryption(cluster, dir) };
}

/** `up` has printed the warnings already. */
export async function nodeArgumentsOf(cluster: ClusterFile, dir: DataDir): Promise<NodeArguments> {
  return hasNodeArguments(cluster) ? (await import("../components/node.ts")).expandNodeArguments(cluster, dir.path, () => {}) : {};
}
