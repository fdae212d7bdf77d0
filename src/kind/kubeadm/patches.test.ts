import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Patches } from "./patches.ts";

let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kubun-patches-"));
  mkdirSync(join(root, "patches"));
});
afterEach(() => rmSync(root, { recursive: true }));

const POD = { kind: "Pod", spec: { containers: [{ name: "etcd", command: ["etcd"] }] } };

function patched(files: Record<string, string>, node = "first"): Promise<object> {
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(root, "patches", name), text);
  return new Patches({ patchDirectories: { first: "/patches" } }, node, root).apply("etcd", POD);
}

const addFlag = (flag: string): string =>
  JSON.stringify([{ op: "add", path: "/spec/containers/0/command/-", value: flag }]);

test("a target's patches apply in the order of their names, each by its type", async () => {
  const pod = await patched({
    "etcd2+json.json": addFlag("--second"),
    "etcd1+json.yaml": addFlag("--first"),
    "etcd.yaml": "spec: {containers: [{name: etcd, image: own}]}\n---\nspec: {priority: 1}",
    "etcd3+merge.yaml": "spec: {priority: 2}",
    "etcd.txt": "not a patch",
    "kube-apiserver+json.json": addFlag("--other"),
  });
  const containers = [{ name: "etcd", image: "own", command: ["etcd", "--first", "--second"] }];
  expect(pod).toEqual({ kind: "Pod", spec: { containers, priority: 2 } });
});

test("another node does not get them", async () => {
  expect(await patched({ "etcd+json.json": addFlag("--first") }, "second")).toEqual(POD);
});

test.each([
  ["etcd+other.yaml", "{}", 'unknown patch type "other"'],
  ["etcd+json.yaml", "[{op: remove, path: /missing}]", ""],
])("the error of %s names the file", async (name, text, problem) => {
  await expect(patched({ [name]: text })).rejects.toThrow(`/patches/${name}: ${problem}`);
});
