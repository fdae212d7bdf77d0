import { afterEach, expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { imageStoreOf } from "../cluster/images/layer-sharing.ts";
import { NamedImages } from "../cluster/images/needed.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir } from "../cluster/model/data-dir.ts";
import type { StoredObject } from "../cluster/model/stored-object.ts";
import { importArchive } from "../runtime/images/archive.ts";
import { ImageStore } from "../runtime/images/store.ts";
import { dockerArchive, tarOf } from "../runtime/testing/archives.ts";
import { lacks } from "../testing/needs.ts";
import { LocalImages } from "./images.ts";
import { Survey } from "./inventory.ts";
import { headerOf } from "./read-state.ts";
import { findSources } from "./read-volumes.ts";
import { Summary } from "./summary.ts";
import { removeTemporaries, settings, storedObject, stream, temporary, write } from "./testing.ts";
import { TreeWriter } from "./write-tree.ts";

afterEach(removeTemporaries);

const cluster: ClusterFile = { ...settings, runtime: undefined };

function surveyOf(dir: DataDir, objects: StoredObject[]): Survey {
  const survey = new Survey(dir, cluster);
  survey.add(objects);
  return survey;
}

const node = (name: string): StoredObject =>
  storedObject(`minions/${name}`, { metadata: { name, labels: { host: name } } });

function volume(name: string, host: string, phase = "Bound", source?: object): StoredObject {
  const matchExpressions = [{ key: "host", operator: "In", values: [host] }];
  return storedObject(`persistentvolumes/${name}`, {
    metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": "kubun.dev/local" } },
    spec: {
      ...(source ?? { local: { path: `/old/node/volumes/${name}` } }),
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
    status: { phase },
  });
}

test("only a bound volume that belongs in the data directory can be lost", async () => {
  const dir = new DataDir(temporary());
  const objects = [
    node("first"),
    node("joined"),
    volume("pvc-a", "first"),
    volume("pvc-b", "first"),
    volume("pvc-joined", "joined"),
    volume("pvc-released", "first", "Released"),
    volume("nfs", "first", "Bound", { nfs: { server: "nas", path: "/" } }),
    volume("disk", "first", "Bound", { local: { path: dir.file("unmounted") } }),
  ];
  const inventory = async () =>
    surveyOf(dir, objects).volumes(
      await findSources(dir, cluster, surveyOf(dir, objects), new AsyncDisposableStack()),
    );
  expect((await inventory()).lost).toEqual(["pvc-a", "pvc-b"]);
  write(dir.file("node/volumes/pvc-a/table"));
  write(dir.file("node/volumes/pvc-b_old/table"));
  const volumes = await inventory();
  expect(volumes).toEqual({
    held: ["pvc-a", "pvc-b_old"],
    lost: ["pvc-b"],
  });
  const summary = new Summary();
  await Array.fromAsync(summary.count(stream({ ...headerOf(cluster, true), volumes })));
  expect(summary.describeMissing()).toStartWith("1 volume: pvc-b (its directory is missing");
  expect(surveyOf(dir, objects).farVolumes(volumes.held)).toEqual([
    { name: "pvc-joined", node: "joined", isBound: true },
  ]);
});

test.skipIf(lacks("root"))(
  "a replaced image is saved if a workload names its ID, and then still answers to it",
  async () => {
    const dir = new DataDir(temporary());
    write(dir.file("node/file"));
    const source = new ImageStore(imageStoreOf(dir.path, "node"));
    const ids: string[] = [];
    for (const content of ["old", "unused", "new"]) {
      const file = join(temporary(), "image.tar");
      writeFileSync(file, await dockerArchive("x:1", [await tarOf([{ name: "file", content }])]));
      ids.push((await importArchive(source, file))[0]!.id);
    }
    source.close();
    const [old, unused, newest] = ids as [string, string, string];
    const pod = {
      kind: "Pod",
      metadata: { name: "a" },
      spec: { containers: [{ image: old }, { image: "nginx" }] },
    };
    const survey = surveyOf(dir, [storedObject("pods/default/a", pod)]);
    await using images = (await LocalImages.open(dir, cluster, (all) => survey.needsImage(all)))!;
    expect(survey.images(images.references).absent).toEqual(["docker.io/library/nginx:latest"]);

    const copy = temporary();
    using writer = new TreeWriter(copy);
    for await (const part of images.read()) writer.add(part);
    await writer.finish();
    const saved = join(copy, readdirSync(copy)[0]!, "node");
    const store = new ImageStore(temporary());
    for (const name of readdirSync(saved)) await importArchive(store, join(saved, name));
    store.close();
    const restored = store.find(old)!;
    expect([restored.id === old, restored.tags]).toEqual([false, []]);
    expect(store.find(old.slice(7, 19))).toBe(restored);
    expect(store.find(newest)!.tags).toEqual(["docker.io/library/x:1"]);
    expect(store.find(unused)).toBeUndefined();
    const users = await new NamedImages([pod as never]).usersOn({
      list: async () => store.list().map(({ id, tags, size }) => ({ id, names: tags, size })),
      find: async (name) => store.find(name) && { id: store.find(name)!.id, origin: name },
    });
    expect([...users.keys()]).toEqual([restored.id]);
    restored.pulledByKubelet = true;
    expect(store.find(old)).toBeUndefined();
  },
);
