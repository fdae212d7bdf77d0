import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { currentApi, type PublicApi, publicModules, recordedApi } from "./public-api.ts";

const names = (api: PublicApi): string[] => [...api].flatMap(([name, members]) => [name, ...members.map((member) => `${name}.${member}`)]);

test("every released export, and each of its members, still exists", async () => {
  const recorded = names(recordedApi());
  const current = new Set(names(await currentApi()));
  expect(recorded).toContain("kubun Cluster.static:start");
  expect(recorded.filter((name) => !current.has(name))).toEqual([]);
});

test("the documentation and the examples import only public modules", () => {
  const cwd = join(import.meta.dirname, "..");
  const imported = ["README.md", "docs/**/*.md", "examples/**/*.{ts,js,mjs,md}"]
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync({ cwd })])
    .filter((file) => !file.includes("node_modules/"))
    .flatMap((file) => readFileSync(join(cwd, file), "utf8").match(/(?<=from ")kubun(\/[^"]+)?(?=")/g) ?? []);
  expect(imported).toContain("kubun/src/rpc/server.ts");
  expect(imported.filter((module) => !publicModules.includes(module))).toEqual([]);
});
