// Reads the initial state of a cloned cluster.

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { FAKE_NODE_ANNOTATION } from "../api/rules/well-known.ts";
import type { StoreClient } from "../client/etcd.ts";
import { readPages, stateOfObjects } from "../cluster/backup/read-objects.ts";
import { edited } from "../cluster/backup/separate.ts";
import { pathOf, prefixOf } from "../cluster/backup/state.ts";
import { withoutIdentity } from "../cluster/clone/identity.ts";
import type { Snapshot } from "../cluster/clone/rewind.ts";
import { readSource } from "../cluster/clone/source.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { type ClusterSpec, ENCRYPTION_ARGUMENT } from "../cluster/model/spec.ts";
import { namedDir, readableJson, readIndex, stateDirs } from "../cluster/model/state-dir.ts";
import { readJson } from "../platform/files.ts";
import { MemoryStore } from "../store/memory.ts";

export interface InitialState {
  spec: ClusterSpec;
  /** The directory against which relative file paths in the spec are resolved. */
  dataDir?: string | undefined;
  store: MemoryStore;
  simulatedNodes: number;
  /** Whether the source cluster had nodes with a real container runtime. The clone simulates those nodes. */
  hadRealNodes: boolean;
}

/** Builds a store from a snapshot. Stored values are immutable, so the clone shares their buffers with the source. */
const storeOf = ({ objects, prefix, revision }: Snapshot): MemoryStore =>
  new MemoryStore(undefined, stateOfObjects(withoutIdentity(objects, prefix, new Set()), revision));

export async function copyStore(store: StoreClient, spec: ClusterSpec): Promise<MemoryStore> {
  const prefix = prefixOf(spec);
  const pages = await Array.fromAsync(readPages(store, prefix));
  return storeOf({ prefix, revision: pages[0]!.revision, objects: pages.flatMap(({ objects }) => objects) });
}

function findDataDir(source: string): string {
  const isNamed = (path: string): boolean => {
    const cluster = readableJson<ClusterFile>(join(path, "cluster.json"));
    return cluster?.name === source || cluster?.id === source;
  };
  const named = source.includes("/")
    ? []
    : [...stateDirs().map((state) => namedDir(source, state)), ...readIndex().map(({ path }) => path)];
  const found = named.find(isNamed) ?? resolve(source);
  if (!existsSync(join(found, "cluster.json")))
    throw new RangeError(`from must be the name or the data directory of a cluster that this user can read: got ${JSON.stringify(source)}`);
  return found;
}

function withSimulatedNodes(snapshot: Snapshot): Snapshot {
  const simulated = (node: core.Node): core.Node => ({
    ...node,
    metadata: { ...node.metadata, annotations: { ...node.metadata.annotations, [FAKE_NODE_ANNOTATION]: "fake" } },
  });
  const objects = snapshot.objects.map((o) => (pathOf(o, snapshot.prefix).startsWith("minions/") ? edited(o, simulated) : o));
  return { ...snapshot, objects };
}

/** Encryption and audit arguments refer to the source's files, which an in-memory clone does not use. */
const refersToFiles = (argument: string): boolean => argument.startsWith(ENCRYPTION_ARGUMENT) || argument.startsWith("audit-");

/** @param source the name or the data directory of a running or stopped cluster of `kubun up` */
export async function readInitialState(source: string): Promise<InitialState> {
  const dataDir = findDataDir(source);
  const cluster = readJson<ClusterFile>(join(dataDir, "cluster.json"))!;
  const snapshot = await readSource(dataDir, cluster, { note() {} });
  const { etcd, encryptionKey, secretsEncryption, loadBalancerAddress, ...kept } = cluster;
  return {
    spec: { ...kept, storePrefix: snapshot.prefix.slice(0, -1), apiServerArgs: cluster.apiServerArgs?.filter((a) => !refersToFiles(a)) },
    dataDir,
    store: storeOf(cluster.runtime === "none" ? snapshot : withSimulatedNodes(snapshot)),
    simulatedNodes: cluster.simulatedNodes ?? 0,
    hadRealNodes: cluster.runtime !== "none",
  };
}
