// What a kubelet does with pods that it finds running and did not ask for. The same with upstream's
// kubelet and containerd is in test/differential/kubelet/takeover.test.ts.
import { expect, spyOn, test } from "bun:test";
import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DEFAULT_VERSION } from "../api/version.ts";
import { pods } from "../client/resources.ts";
import { eventually, untilTrue } from "../testing/until.ts";
import { isOwnPod } from "./model/ownership.ts";
import { removeAllPods } from "./remove-all.ts";
import { terminatePods } from "./terminate-pods.ts";
import { type MemoryNode, startMemoryNode } from "./testing/memory-runtime.ts";
import { IMAGE, type TestNode } from "./testing/node.ts";

const START = ["run db-n1", "start db-n1/c"];
const STOP = "stop db-n1/c 30";

/** Each version has another UID. */
function writeManifest(node: TestNode, version: string, file = "db.json"): void {
  const spec = { containers: [{ name: "c", image: IMAGE, args: [version] }] };
  const draft = join(node.manifests, ".draft");
  writeFileSync(
    draft,
    JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "db" }, spec }),
  );
  renameSync(draft, join(node.manifests, file));
}

async function runStaticPod({ node, runtime }: MemoryNode): Promise<void> {
  writeManifest(node, "1");
  await untilTrue(() => runtime.calls.includes("start db-n1/c"));
  runtime.calls.length = 0;
}

/** Runs another pod, so that one that does not wait has had the time to start. */
async function settle({ node, runtime }: MemoryNode): Promise<string[]> {
  await node.run("later", "");
  await node.waitForReady("later");
  return runtime.calls.filter((call) => !call.includes("later"));
}

test.each(["upstream's kubelet", "an earlier run", "this run"])(
  "a static pod starts only after its copy from %s has stopped",
  async (origin) => {
    await using fixture = await startMemoryNode();
    const { node, runtime } = fixture;
    await runStaticPod(fixture);
    const release = runtime.hold("stop db-n1/c");
    if (origin !== "this run") await node.kubelet.stop();
    if (origin === "upstream's kubelet") runtime.setOwner("db-n1", undefined);
    writeManifest(node, "2");
    if (origin !== "this run") await node.restart();
    await untilTrue(() => runtime.calls.includes(STOP));
    const meanwhile = await settle(fixture);
    release();
    expect(meanwhile).toEqual([STOP]);
    await eventually(() => expect(runtime.calls.slice(-2)).toEqual(START));
    await eventually(() =>
      expect(runtime.names.filter((name) => name.startsWith("db"))).toEqual(["db-n1", "db-n1/c"]),
    );
  },
);

test("a static pod is replaced while the API server lists no pods", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime } = fixture;
  await runStaticPod(fixture);
  await node.kubelet.stop();
  runtime.setOwner("db-n1", undefined);
  writeManifest(node, "2");
  const refuse = (): never => {
    throw new Error("connection refused");
  };
  using _list = spyOn(node.api, "list").mockImplementation(refuse);
  using _watch = spyOn(node.api, "watch").mockImplementation(refuse);
  await node.restart();
  await eventually(() => expect(runtime.calls).toEqual([STOP, ...START]));
});

test("an unchanged static pod keeps running, also beside an earlier manifest of its name", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime } = fixture;
  await runStaticPod(fixture);
  await node.kubelet.stop();
  writeManifest(node, "2", "a.json");
  await node.restart();
  await settle(fixture);
  expect(runtime.calls.filter((call) => call.startsWith("stop"))).toEqual([]);
});

test("a copy of a manifest gets an event, and restarts no pod, also with a new kubelet", async () => {
  await using fixture = await startMemoryNode();
  const { node } = fixture;
  await runStaticPod(fixture);
  writeManifest(node, "1", "db.json.bak");
  const warning = /^DuplicateManifest: \S+\/db\.json is ignored, because \S+\/db\.json\.bak /;
  await untilTrue(async () => (await node.events("db-n1")).some((event) => warning.test(event)));
  await node.kubelet.stop();
  writeManifest(node, "1", "a.json");
  writeManifest(node, "2");
  await node.restart();
  expect(await settle(fixture)).toEqual([]);
});

test("another kubelet's static pod of the same name is neither stopped nor waited for", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime } = fixture;
  await runStaticPod(fixture);
  await node.kubelet.stop();
  runtime.setOwner("db-n1", undefined);
  rmSync(join(node.rootDir, "pods"), { recursive: true });
  writeManifest(node, "2");
  await node.restart();
  await untilTrue(() => runtime.calls.includes("start db-n1/c"));
  expect(await settle(fixture)).toEqual(START);
});

/** Leaves a pod of the replaced kubelet, and pods of two others, none of which is in the API. */
async function leavePods({ node, runtime }: MemoryNode): Promise<void> {
  const names = ["replaced", "unmarked", "marked"];
  for (const name of names) await node.run(name, "");
  const [, unmarked] = await Promise.all(names.map((name) => node.waitForReady(name)));
  await node.kubelet.stop();
  runtime.setOwner("replaced", undefined);
  runtime.setOwner("unmarked", undefined);
  rmSync(join(node.rootDir, "pods", unmarked!.metadata.uid!), { recursive: true });
  runtime.setOwner("marked", `${node.rootDir}-other`);
  for (const name of names)
    await node.api.delete({ ...pods, namespace: "default", name }, { gracePeriodSeconds: 0 });
  runtime.calls.length = 0;
}

const OTHERS = ["marked", "marked/c", "unmarked", "unmarked/c"];

test("of the pods that are not in the API, only the replaced kubelet's are removed", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime } = fixture;
  await leavePods(fixture);
  await node.restart();
  await eventually(() => expect(runtime.names.sort()).toEqual(OTHERS));
  await eventually(() => expect(readdirSync(join(node.rootDir, "pods"))).toHaveLength(1));
  expect(await settle(fixture)).toEqual(["stop replaced/c 2"]);
});

test("a cleanup stops and removes only the replaced kubelet's pods", async () => {
  await using fixture = await startMemoryNode();
  const { node, runtime, socket } = fixture;
  await leavePods(fixture);
  const options = { rootDir: node.rootDir, runtimeEndpoint: socket };
  for (const uid of ["", ".", "..", "../pods"]) expect(isOwnPod({ uid }, node.rootDir)).toBe(false);
  await terminatePods({ ...options, kubernetesVersion: DEFAULT_VERSION });
  await removeAllPods(options);
  expect(runtime.calls).toEqual(["stop replaced/c 2"]);
  expect(runtime.names.sort()).toEqual(OTHERS);
});
