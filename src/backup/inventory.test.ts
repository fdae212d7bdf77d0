import { afterEach, describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import type * as core from "../api/gen/core/v1.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir } from "../cluster/model/data-dir.ts";
import { ENCRYPTION_FILE } from "../cluster/model/spec.ts";
import type { StoredObject } from "../cluster/model/stored-object.ts";
import { openClusterEncryption } from "./encryption.ts";
import { Survey } from "./inventory.ts";
import { findSources } from "./read-volumes.ts";
import {
  bytes,
  encryptionConfig,
  localVolume,
  nodeNamed,
  removeTemporaries,
  settings,
  storedObject,
  temporary,
  write,
} from "./testing.ts";

afterEach(removeTemporaries);

const NGINX = "docker.io/library/nginx:latest";

const stored = (volume: core.PersistentVolume): StoredObject =>
  storedObject(`persistentvolumes/${volume.metadata.name}`, volume);
const atPath = (name: string, path: string): StoredObject =>
  stored(localVolume(name, "first", { local: undefined, hostPath: { path } }));
const node = (name: string): StoredObject => storedObject(`minions/${name}`, nodeNamed(name));

/** @param paths each hostPath, and whether it is mounted read-only */
function podSpec(...paths: [string, boolean][]) {
  const volumeMounts = paths.map(([, readOnly], i) => ({ name: `v${i}`, readOnly }));
  const volumes = paths.map(([path], i) => ({ name: `v${i}`, hostPath: { path } }));
  return {
    containers: [{ image: "nginx", volumeMounts }],
    volumes: [...volumes, { name: "scratch", emptyDir: {} }],
  };
}

const pod = (spec: object): StoredObject =>
  storedObject("pods/default/a", { apiVersion: "v1", kind: "Pod", metadata: { name: "a" }, spec });

async function surveyOf(
  objects: StoredObject[],
  dir = new DataDir(temporary()),
  cluster = settings,
) {
  const survey = new Survey(dir, cluster);
  survey.add(objects);
  await survey.decrypt();
  return survey;
}

async function volumesOf(survey: Survey, dir: DataDir, cluster: ClusterFile = settings) {
  await using held = new AsyncDisposableStack();
  return survey.volumes(await findSources(dir, cluster, survey, held));
}

test("a bound volume without a directory is lost on this machine, and fetched from others", async () => {
  const dir = new DataDir(temporary());
  for (const name of ["pvc-here", "pvc-deleted"]) write(dir.file(`node/volumes/${name}/table`));
  write(dir.file("restored-volumes/pvc-waiting/table"));
  const released = (name: string, host: string) =>
    stored({ ...localVolume(name, host), status: { phase: "Released" } });
  const survey = await surveyOf(
    [
      node("first"),
      node("joined"),
      ...["here", "deleted", "lost"].map((name) => stored(localVolume(`pvc-${name}`, "first"))),
      ...["far", "waiting"].map((name) => stored(localVolume(`pvc-${name}`, "joined"))),
      released("pvc-released", "first"),
      released("pvc-homeless", "removed"),
      atPath("static", "/data"),
      storedObject("persistentvolumes/damaged", { metadata: {} }),
    ],
    dir,
  );
  rmSync(dir.file("node/volumes/pvc-deleted"), { recursive: true });
  const volumes = await volumesOf(survey, dir);
  expect(volumes).toEqual({
    held: ["pvc-here", "pvc-waiting"],
    lost: ["pvc-lost"],
  });
  expect(survey.farVolumes(volumes.held)).toEqual([
    { name: "pvc-far", node: "joined", isBound: true },
    { name: "pvc-homeless", node: undefined, isBound: false },
  ]);
  expect(survey.farVolumes(["pvc-far", "pvc-homeless"])).toEqual([]);
});

describe("in a kind cluster", () => {
  const cluster = { ...settings, isolateNodes: true, nodes: 2 };

  test("a hostPath is held if any node has it", async () => {
    const dir = new DataDir(temporary());
    write(dir.file("node2/root/data/table"));
    const objects = [atPath("used", "/data"), atPath("unused", "/other")];
    expect(await volumesOf(await surveyOf(objects, dir, cluster), dir, cluster)).toEqual({
      held: ["first-2:/data", "used"],
      lost: [],
    });
    expect((await volumesOf(await surveyOf(objects, dir), dir)).held).toEqual([]);
  });

  test("a directory has its volume's name only if the volume points to it", async () => {
    const volume = atPath("pvc-a", "/var/local-path-provisioner/pvc-a_shop_data");
    const survey = await surveyOf([volume], undefined, cluster);
    expect(["pvc-a_shop_data", "pvc-a_old", "pvc-b_shop_data"].map(survey.volumeNameOf)).toEqual([
      "pvc-a",
      "pvc-a_old",
      "pvc-b",
    ]);
    expect(survey.hostPaths.size).toBe(0);
  });
});

test("a hostPath is writable if any pod, template or PersistentVolume may write to it", async () => {
  const deployment = storedObject("deployments/default/a", {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "a" },
    spec: { template: { spec: podSpec(["/shared", true], ["/logs", true], ["/", true]) } },
  });
  const { hostPaths } = await surveyOf([
    pod(podSpec(["/shared/", false], ["/logs", true])),
    deployment,
    atPath("static", "/static"),
    stored(localVolume("disk", "first", { local: { path: "/disk" } })),
    stored(localVolume("pvc-a", "first")),
  ]);
  expect(Object.fromEntries(hostPaths)).toEqual({
    "/shared": true,
    "/logs": false,
    "/": false,
    "/static": true,
    "/disk": true,
  });
});

test("an image is needed if a workload names it by any of its references", async () => {
  const spec = { containers: [{ image: "nginx" }, { image: "0123456789ab" }] };
  const survey = await surveyOf([pod(spec), storedObject("secrets/default/a", "not JSON")]);
  const references = [["x:1", NGINX], ["sha256:0123456789abcdef"], ["x:1"]];
  expect(references.map((each) => survey.needsImage(each))).toEqual([true, true, false]);
  expect(survey.images(["x:1", NGINX])).toEqual({ held: ["x:1", NGINX], absent: ["0123456789ab"] });
});

test("terminating namespaces and simulated nodes are not recorded", async () => {
  const survey = await surveyOf([
    storedObject("namespaces/shop", { metadata: { uid: "1" } }),
    storedObject("namespaces/old", { metadata: { uid: "2", deletionTimestamp: "2030" } }),
    storedObject("minions/real", nodeNamed("real", "True", [NGINX])),
    storedObject("minions/simulated", { metadata: { labels: { type: "kwok" } } }),
  ]);
  expect(survey.namespaceUids).toEqual([["shop", "1"]]);
  expect(survey.realNodes).toMatchObject([
    { metadata: { name: "real" }, status: { images: [{ names: [NGINX] }] } },
  ]);
});

describe("with encryption at rest", () => {
  const cluster = { ...settings, encryptionKey: "key" };
  const unreadable = (path: string) => storedObject(path, "k8s:enc:kms:v2:vault:sealed");

  async function surveyWith(...others: StoredObject[]): Promise<Survey> {
    const dir = new DataDir(temporary());
    write(dir.file(ENCRYPTION_FILE), encryptionConfig("a").replace('"secrets"', '"*.*"'));
    const encryption = (await openClusterEncryption(cluster, dir.path))!;
    const sealed = (path: string, value: Uint8Array): StoredObject => ({
      ...storedObject(path, ""),
      value: encryption.seal("/registry/", path, value),
    });
    const objects = [
      sealed("namespaces/shop", bytes('{"metadata":{"uid":"1"}}')),
      sealed("pods/default/a", pod(podSpec(["/data", false])).value),
    ];
    encryption.close();
    return await surveyOf([...objects, ...others], dir, cluster);
  }

  test("objects are read with the cluster's keys", async () => {
    const survey = await surveyWith();
    expect([survey.needsImage([NGINX]), survey.needsImage(["x:1"])]).toEqual([true, false]);
    expect([[...survey.hostPaths], survey.namespaceUids]).toEqual([
      [["/data", true]],
      [["shop", "1"]],
    ]);
  });

  test("a workload that cannot be read may need any image and any path", async () => {
    const paths = ["pods/default/b", "namespaces/secret", "minions/a", "persistentvolumes/pvc-a"];
    const survey = await surveyWith(...paths.map(unreadable));
    expect([survey.needsImage(["x:1"]), [...survey.hostPaths]]).toEqual([true, [["/", true]]]);
    expect(survey.namespaceUids.map(([name]) => name)).toEqual(["shop", "secret"]);
    expect(survey.realNodes).toEqual([]);
  });
});
