// Generates stopped clusters with volumes. Their objects are written straight to etcd's files.
import * as fs from "node:fs";
import { join } from "node:path";
import { put, settings, withStore, write } from "../../../../src/backup/testing.ts";
import { addFiles, pick, type Random } from "./trees.ts";

export interface Volume {
  /** Relative to the data directory. */
  path: string;
  /** Whether a PersistentVolume is bound to it. Otherwise a pod mounts it as a hostPath. */
  isClaimed: boolean;
  /** What has happened to its data, which then waits in `spare`. */
  loss?: "missing" | "dangling" | "emptied" | "refilled" | "replaced" | undefined;
  spare: string;
}

export interface GeneratedCluster {
  name: string;
  dir: string;
  volumes: Volume[];
  /** Whether it has a bound volume on another machine, which no backup can reach. */
  hasWorkerVolume: boolean;
}

const HOSTNAME = "kubernetes.io/hostname";

const nodeObject = (name: string): object => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name, labels: { [HOSTNAME]: name } },
  spec: {},
});

function volumeObject(name: string, node: string, source: object): object {
  const provisioner = "local" in source ? "kubun.dev/local" : "rancher.io/local-path";
  const matchExpressions = [{ key: HOSTNAME, operator: "In", values: [node] }];
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": provisioner } },
    spec: {
      ...source,
      claimRef: { namespace: "default", name: "data", uid: name },
      persistentVolumeReclaimPolicy: "Delete",
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
    status: { phase: "Bound" },
  };
}

const podObject = (name: string, nodeName: string, path: string): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace: "default" },
  spec: {
    nodeName,
    volumes: [{ name: "data", hostPath: { path } }],
    containers: [
      { name, image: "kubun.dev/bun", volumeMounts: [{ name: "data", mountPath: "/data" }] },
    ],
  },
});

export async function generateCluster(
  random: Random,
  parent: string,
  name: string,
): Promise<GeneratedCluster> {
  const dir = join(parent, name);
  const id = Math.floor(random() * 2 ** 32)
    .toString(16)
    .padStart(8, "0");
  const isolateNodes = random() < 0.4;
  const nodes = pick(random, [["first"], ["first", "first-2"]]);
  const objects = new Map(nodes.map((node) => [`minions/${node}`, nodeObject(node)]));
  const volumes: Volume[] = [];
  for (let i = pick(random, [0, 1, 2, 3]) - 1; i >= 0; i--) {
    const node = pick(random, nodes);
    const home = node === "first" ? "node" : "node2";
    const volume = `pvc-${id}-${i}`;
    const isClaimed = !isolateNodes || random() < 0.5;
    let path = `${home}/volumes/${volume}`;
    let source: object = { local: { path: join(dir, path) } };
    if (!isClaimed) {
      const hostPath = pick(random, [`/data/db${i}`, `/var/lib/app${i}`, `/tmp/a/b${i}`]);
      objects.set(`pods/default/${volume}`, podObject(volume, node, hostPath));
      path = `${home}/root${hostPath}`;
    } else if (isolateNodes) {
      source = { hostPath: { path: `/var/local-path-provisioner/${volume}_default_data` } };
      path += "_default_data";
    }
    if (isClaimed) objects.set(`persistentvolumes/${volume}`, volumeObject(volume, node, source));
    fs.mkdirSync(join(dir, path), { recursive: true });
    addFiles(random, join(dir, path));
    volumes.push({ path, isClaimed, spare: join(parent, `${volume}.spare`) });
  }
  const hasWorkerVolume = !isolateNodes && random() < 0.2;
  if (hasWorkerVolume) {
    const source = { local: { path: "/var/lib/kubun/worker/node/volumes/pvc-far" } };
    objects.set("minions/worker", nodeObject("worker"));
    objects.set("persistentvolumes/pvc-far", volumeObject("pvc-far", "worker", source));
  }
  write(join(dir, "pki/ca.crt"), id);
  await withStore(join(dir, "etcd"), async (client) => {
    for (const [key, object] of objects)
      await put(client, `/registry/${key}`, JSON.stringify(object));
  });
  const runDir = join(parent, `${name}.run`);
  const record = { id, name, runDir, runtime: "embedded", nodes: nodes.length, isolateNodes };
  write(join(dir, "cluster.json"), JSON.stringify({ ...settings, ...record }));
  return { name, dir, volumes, hasWorkerVolume };
}
