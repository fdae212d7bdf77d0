// @reads bench/
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { packagesByBenchmark, packagesOfBenchmarks } from "./debian.ts";

test("every benchmark lists its Debian packages", () => {
  const names = readdirSync(join(import.meta.dirname, "../../bench")).flatMap(
    (file) => /^(.*)\.bench\.ts$/.exec(file)?.[1] ?? [],
  );
  expect(Object.keys(packagesByBenchmark).sort()).toEqual(names.sort());
});

test("a run installs only the packages of the chosen benchmarks, each once", () => {
  const packages = packagesOfBenchmarks(["wasm", "rpc", "store"]);
  expect(packages.map(({ name }) => name)).toEqual(["nghttp2-client", "etcd-server"]);
});
