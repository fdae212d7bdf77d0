// Small clusters and their backups, for the tests of this directory.
import { spyOn } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { LOCAL_PROVISIONER } from "../api/rules/local-volumes.ts";
import type { StoreClient } from "../client/etcd/store-client.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir } from "../cluster/model/data-dir.ts";
import type { StoredObject } from "../cluster/model/stored-object.ts";
import { realClock, SimulatedClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { Store } from "../store/mod.ts";
import { decodeArchive, encodeArchive } from "./archive.ts";
import { contentsOf } from "./contents.ts";
import type { NewBackup } from "./named-file.ts";
import { headerOf, readState } from "./read-state.ts";
import { writeState } from "./write-state.ts";

const dirs: string[] = [];

export function temporary(): string {
  dirs.push(fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "kubun-backup-"))));
  return dirs.at(-1)!;
}

export function removeTemporaries(): void {
  for (const dir of dirs.splice(0)) fs.rmSync(dir, { recursive: true, force: true });
}

export const bytes = (text: string): Buffer => Buffer.from(text);
export const put = (client: StoreClient, key: string, value: string): Promise<unknown> =>
  client.txn([], [{ type: "put", key: bytes(key), value: bytes(value) }]);
export const note = (): void => {};

export async function* stream<T>(...items: T[]): AsyncGenerator<T> {
  yield* items;
}

export const settings: ClusterFile = {
  format: 1,
  kubernetesVersion: "1.35",
  id: "0000000a",
  runDir: "/dev/null/run",
  createdAt: "",
  runtime: "none",
  nodeName: "first",
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
};

/** @param path the key below /registry/ */
export const storedObject = (path: string, value: string | object): StoredObject => ({
  key: bytes(`/registry/${path}`),
  value: bytes(typeof value === "string" ? value : JSON.stringify(value)),
  createRevision: 1,
  modRevision: 1,
  version: 1,
  isLeased: false,
});

const HOSTNAME_LABEL = "kubernetes.io/hostname";

export const nodeNamed = (
  name: string,
  ready: core.ConditionStatus = "True",
  images: string[] = [],
): core.Node => ({
  metadata: { name, labels: { [HOSTNAME_LABEL]: name } },
  spec: {},
  status: { conditions: [{ type: "Ready", status: ready }], images: [{ names: images }] },
});

/** A bound volume of the default StorageClass. */
export const localVolume = (
  name: string,
  node: string,
  spec: core.PersistentVolumeSpec = {},
): core.PersistentVolume => ({
  metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": LOCAL_PROVISIONER } },
  spec: {
    local: { path: `/old/node/volumes/${name}` },
    nodeAffinity: {
      required: {
        nodeSelectorTerms: [
          { matchExpressions: [{ key: HOSTNAME_LABEL, operator: "In", values: [node] }] },
        ],
      },
    },
    ...spec,
  },
  status: { phase: "Bound" },
});

/** An EncryptionConfiguration for Secrets, with a key that is derived from its name. */
export function encryptionConfig(name: string): string {
  const keys = [{ name, secret: Buffer.alloc(32, name).toString("base64") }];
  return JSON.stringify({
    apiVersion: "apiserver.config.k8s.io/v1",
    kind: "EncryptionConfiguration",
    resources: [{ resources: ["secrets"], providers: [{ aesgcm: { keys } }] }],
  });
}

/** Also creates the file's directory. */
export function write(path: string, content = ""): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(path, content);
}

export const tree = (dir: string): string[] =>
  (fs.readdirSync(dir, { recursive: true }) as string[]).sort();

export async function withStore<T>(
  dataDir: string,
  use: (client: StoreClient) => Promise<T>,
): Promise<T> {
  const store = new Store({ dataDir, unsafeNoFsync: true });
  await store.start();
  return use(store.client()).finally(() => store.stop());
}

/** The stored values by key. */
export const valuesOf = (dir: DataDir): Promise<Record<string, string>> =>
  withStore(dir.file("etcd"), async (client) => {
    const { kvs } = await client.range(bytes("/"), { end: bytes("0") });
    return Object.fromEntries(kvs.map(({ key, value }) => [key, value].map(textOf)));
  });

export const textOf = (value: Uint8Array): string => Buffer.from(value).toString();

export const keysOf = async (dir: DataDir): Promise<string[]> => Object.keys(await valuesOf(dir));

export async function stoppedCluster(): Promise<DataDir> {
  const dir = new DataDir(join(temporary(), "original"));
  for (const path of [
    "pki/ca.key",
    "pki/etcd/ca.key",
    "node/kubelet/state",
    "node/volumes/pvc-1/deep/table",
  ])
    write(dir.file(path), path);
  await withStore(dir.file("etcd"), async (client) => {
    await put(client, "/registry/secrets/default/a", "k8s:enc:aesgcm:v1:key:sealed");
    await put(client, "/registry/configmaps/kube-system/kubun-control-planes", "{}");
  });
  return dir;
}

export const backUp = async (dir: DataDir, volumes = true): Promise<Buffer> =>
  Buffer.concat(
    await Array.fromAsync(encodeArchive(readState(dir, settings, { volumes, images: true, note }))),
  );

/** For tests that give `writeNamedBackup` ready bytes. */
export const newBackup = (content: AsyncIterable<Uint8Array>): NewBackup => ({
  clusterId: settings.id,
  content: () => content,
  contents: () => contentsOf({ header: headerOf(settings, false), index: [] }),
});

export async function restore(
  file: Uint8Array,
  path: string = join(temporary(), "copy"),
  emptyVolumes = false,
): Promise<DataDir> {
  const dir = new DataDir(path);
  await writeState(decodeArchive(stream(file), "the file"), dir, { note, emptyVolumes });
  return dir;
}

/** Skips the waits of `work`, which must wait for nothing but the real clock. */
export async function withoutDelays<T>(
  work: () => Promise<T>,
  clock = new SimulatedClock(),
): Promise<T> {
  const after = realClock.after.bind(realClock);
  // The stores of earlier test files have background timers.
  using _after = spyOn(realClock, "after").mockImplementation((delay, run, options) =>
    options?.ref === false ? after(delay, run, options) : clock.after(delay, run),
  );
  using _elapsed = spyOn(realClock, "elapsed").mockImplementation(() => clock.elapsed());
  const result = work();
  const ended = Promise.allSettled([result]);
  while (!(await Promise.race([ended, nextTurn()]))) clock.advance(clock.nextTimerDelay ?? 0);
  return await result;
}
