// Every benchmark runs to its end. No time is judged.
//
// @peers helm kubectl-1.35
// @needs time
// @not-on-deno the benchmarks choose their runtime
// @long
// @reads bench/

import { test } from "bun:test";
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { BENCHMARK_TIMEOUT, expectFigures } from "../support/benchmark.ts";
import { helm, root } from "../support/tools.ts";

const names = readdirSync(join(root, "bench"))
  .flatMap((file) => /^(.*)\.bench\.ts$/.exec(file)?.[1] ?? [])
  .sort();

// beside-kind.test.ts has the one that needs the network.
test.each(names.filter((name) => name !== "kind"))(
  "the benchmark %s reports its figures",
  (name) => expectFigures(name, { PATH: `${dirname(helm())}:${process.env.PATH}` }),
  BENCHMARK_TIMEOUT,
);
