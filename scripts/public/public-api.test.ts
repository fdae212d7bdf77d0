// @reads src/ scripts/public/
// @integration
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "kubun";
import { eventually } from "../../src/testing/until.ts";
import {
  currentApi,
  currentColumns,
  type PublicApi,
  publicModules,
  recordedApi,
  recordedColumns,
} from "./public-api.ts";
import { currentMetrics, recordedMetrics } from "./public-metrics.ts";
import { currentObjects, recordedObjects } from "./public-objects.ts";

const names = (api: PublicApi): string[] =>
  [...api].flatMap(([name, members]) => [name, ...members.map((member) => `${name}.${member}`)]);

test("every released export, and each of its members, still exists", async () => {
  const recorded = names(recordedApi());
  const current = new Set(names(await currentApi()));
  expect(recorded).toContain("kubun Cluster.static:start");
  expect(recorded.filter((name) => !current.has(name))).toEqual([]);
});

test("the documentation and the examples import only public modules", () => {
  const cwd = join(import.meta.dirname, "../..");
  const imported = ["README.md", "docs/**/*.md", "examples/**/*.{ts,js,mjs,md}"]
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync({ cwd })])
    .filter((file) => !file.includes("node_modules/"))
    .flatMap(
      (file) =>
        readFileSync(join(cwd, file), "utf8").match(/(?<=from ")kubun(\/[^"]+)?(?=")/g) ?? [],
    );
  expect(imported).toContain("kubun/devices");
  expect(imported.filter((module) => !publicModules.includes(module))).toEqual([]);
});

test("every released column of a command's table keeps its position", () => {
  const current = currentColumns();
  expect(recordedColumns()).toContain("statusComponents 5 PID");
  expect(recordedColumns().filter((column) => !current.includes(column))).toEqual([]);
});

test("every released metric keeps its name", () => {
  const current = new Set(currentMetrics());
  expect(recordedMetrics()).toContain("apiserver_request_total");
  expect(recordedMetrics().filter((name) => !current.has(name))).toEqual([]);
});

test("a new cluster of the library has exactly the objects in public-objects.txt", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  await eventually(async () =>
    expect(await currentObjects(cluster.client.transport)).toEqual(recordedObjects("library")),
  );
});
