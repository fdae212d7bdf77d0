// Static pods and their mirror pods.
//
// @peers upstream
// @long
// @reads src/kubelet/config/ src/kubelet/mirrors.ts src/kubelet/static-pod-source.ts
import { expect } from "bun:test";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { isNotFound } from "../../../../src/api/status.ts";
import { pods } from "../../../../src/client/resources.ts";
import { ContainerState } from "../../../../src/rpc/gen/cri/runtime_pb.ts";
import { eventually, until } from "../../../../src/testing/until.ts";
import type { Side } from "../kubelets.ts";
import { containers, podTarget, type Subject, testBoth } from "./both.ts";

const HASH = "kubernetes.io/config.hash";

const manifest = (metadata: object, spec: object = {}): string =>
  JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata, spec: { containers, ...spec } });

const withImage = (image: string): object => ({ containers: [{ name: "c", image }] });

function manifestsIn({ dir }: Subject): string {
  mkdirSync(join(dir, "manifests"));
  return join(dir, "manifests");
}

const runningMirror = ({ pod, name }: Subject, prefix: string): Promise<core.Pod> =>
  until(`the mirror pod of ${prefix}`, async () => {
    const found = await pod(`${prefix}-${name}`);
    return found.status?.phase === "Running" && found;
  });

const runningImages = ({ runtime }: Side, uid: string): string[] =>
  runtime
    .containersOf(uid)
    .filter(({ status }) => status.state === ContainerState.CONTAINER_RUNNING)
    .map(({ config }) => config.image!.userSpecifiedImage);

testBoth("of two manifests of one pod, the last by name runs", async (subject) => {
  const path = manifestsIn(subject);
  writeFileSync(join(path, "etcd.yaml"), manifest({ name: "etcd" }, withImage("new:1")));
  writeFileSync(join(path, "etcd.yaml.bak"), manifest({ name: "etcd" }, withImage("old:1")));
  const { runtime } = await subject.start({ staticPodPath: path, fileCheckFrequency: "1s" });
  const mirror = await runningMirror(subject, "etcd");
  expect([mirror.spec.containers[0]!.image, runtime.sandboxCount]).toEqual(["old:1", 1]);
  rmSync(join(path, "etcd.yaml.bak"));
  await eventually(async () =>
    expect((await runningMirror(subject, "etcd")).spec.containers[0]!.image).toBe("new:1"),
  );
});

testBoth("a manifest's defaults, beside a FIFO and a directory", async (subject) => {
  const path = manifestsIn(subject);
  Bun.spawnSync(["mkfifo", join(path, "a-fifo")]);
  mkdirSync(join(path, "a-directory"));
  const toleration = { operator: "Exists", effect: "NoExecute" };
  const tolerations = [{ ...toleration, tolerationSeconds: 5 }];
  writeFileSync(join(path, "s"), manifest({ name: "s", namespace: "", uid: "" }, { tolerations }));
  await subject.start({ staticPodPath: path });
  expect<unknown>((await runningMirror(subject, "s")).spec.tolerations).toEqual([toleration]);
});

testBoth("a manifest with a UID keeps it, and its changes apply", async (subject) => {
  const path = manifestsIn(subject);
  const write = (image: string): void =>
    writeFileSync(join(path, "s"), manifest({ name: "s", uid: "fixed" }, withImage(image)));
  write("app:1");
  const side = await subject.start({ staticPodPath: path });
  const mirror = await runningMirror(subject, "s");
  write("other:1");
  await eventually(() => expect(runningImages(side, "fixed")).toEqual(["other:1"]));
  expect(mirror.metadata.annotations?.[HASH]).toBe("fixed");
});

testBoth("a manifest that is half written does not stop its pod at once", async (subject) => {
  const path = manifestsIn(subject);
  const text = manifest({ name: "s" });
  writeFileSync(join(path, "s"), text);
  const side = await subject.start({ staticPodPath: path, fileCheckFrequency: "1h" });
  const { metadata } = await runningMirror(subject, "s");
  writeFileSync(join(path, "s"), text.slice(0, 40));
  writeFileSync(join(path, "t"), manifest({ name: "t" }));
  await runningMirror(subject, "t");
  expect(runningImages(side, metadata.annotations![HASH]!)).toEqual(["app:1"]);
});

testBoth("a directory that appears later is watched", async (subject) => {
  const path = join(subject.dir, "manifests");
  await subject.start({ staticPodPath: path, fileCheckFrequency: "1h" });
  manifestsIn(subject);
  await eventually(async () => {
    // Upstream sees only what is written once it watches.
    writeFileSync(join(subject.dir, "s"), manifest({ name: "s" }));
    renameSync(join(subject.dir, "s"), join(path, "s"));
    await subject.pod(`s-${subject.name}`);
  });
});

testBoth("of a URL's pods with one name the first runs, without a toleration", async (subject) => {
  const items = ["first:1", "second:1"].map((image) =>
    JSON.parse(manifest({ name: "s" }, withImage(image))),
  );
  const fetch = (): Response => Response.json({ apiVersion: "v1", kind: "PodList", items });
  await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  await subject.start({ staticPodURL: server.url.href });
  const { spec } = await runningMirror(subject, "s");
  expect(spec.containers[0]!.image).toBe("first:1");
  expect(spec.tolerations?.filter(({ key }) => !key) ?? []).toEqual([]);
  await eventually(async () =>
    expect((await subject.events("FailedValidation")).join()).toMatch(
      /^Pod: Error validating pod s-side-\w+_default\(\w+\) from http due to duplicate pod name "s-side-\w+", ignoring$/,
    ),
  );
});

testBoth("a mirror pod is deleted although there is no staticPodPath", async (subject) => {
  const annotations = { "kubernetes.io/config.mirror": "old" };
  await subject.api.create(
    { ...pods, namespace: "default" },
    { metadata: { name: "old", annotations }, spec: { nodeName: subject.name, containers } },
  );
  await subject.start();
  await until("its deletion", () => subject.pod("old").then(() => false, isNotFound));
});

testBoth("an annotation does not make a pod of the API a static pod", async (subject) => {
  const { runtime } = await subject.start();
  const source = "kubernetes.io/config.source";
  const { metadata } = await subject.run({ name: "p", annotations: { [source]: "file" } });
  expect(runtime.sandboxesOf(metadata.uid!)[0]!.config.annotations[source]).toBe("api");
  await subject.api.delete(podTarget("p"), {});
  await until("its deletion", () => subject.pod("p").then(() => false, isNotFound));
});

testBoth("a URL's pod waits while a file has one of its name", async (subject) => {
  const path = manifestsIn(subject);
  writeFileSync(join(path, "s"), manifest({ name: "s" }, withImage("file:1")));
  let items: unknown[] = [];
  const fetch = (): Response => Response.json({ apiVersion: "v1", kind: "PodList", items });
  await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  const side = await subject.start({
    staticPodPath: path,
    staticPodURL: server.url.href,
    httpCheckFrequency: "1s",
  });
  const { metadata } = await runningMirror(subject, "s");
  items = ["s", "t"].map((name) => JSON.parse(manifest({ name }, withImage(`url-${name}:1`))));
  await runningMirror(subject, "t");
  expect(runningImages(side, metadata.annotations![HASH]!)).toEqual(["file:1"]);
  expect(side.runtime.sandboxCount).toBe(2);
});
