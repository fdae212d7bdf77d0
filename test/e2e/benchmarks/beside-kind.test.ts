// The benchmark that builds node images runs to its end. No time is judged.
//
// @needs network
// @peers docker debian-root upstream coredns
// @not-on-deno the image has the executable
// @long
// @reads bench/kind

import { test } from "bun:test";
import { BENCHMARK_TIMEOUT, expectFigures } from "../support/benchmark.ts";

test("the benchmark kind reports its figures", () => expectFigures("kind"), BENCHMARK_TIMEOUT);
