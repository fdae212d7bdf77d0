import { expect, test } from "bun:test";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readStagesFile } from "./simulate.ts";

function read(...kinds: string[]): unknown[] {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-stages-"));
  const file = join(dir.path, "stages.yaml");
  const documents = kinds.map((kind) => `apiVersion: kwok.x-k8s.io/v1alpha1\nkind: ${kind}\n`);
  writeFileSync(file, documents.join("---\n"));
  return readStagesFile(file);
}

test.each([
  [[], "has no object with kind: Stage"],
  [["Metric"], "has no object with kind: Stage"],
  [["STAGE"], 'KWOK has no kind "STAGE"'],
  [["Stage", "Stages"], 'KWOK has no kind "Stages"'],
])("--stages refuses a file with the kinds %j", (kinds, message) => {
  expect(() => read(...kinds)).toThrow(message);
});

test("--stages takes the Stages of a file that also has KWOK's other kinds", () => {
  expect(read("Stage", "ClusterLogs", "KwokConfiguration", "Stage")).toHaveLength(2);
});
