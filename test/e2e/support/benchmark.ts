import { expect } from "bun:test";
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Row } from "../../../bench/report.ts";
import { ok } from "./cluster.ts";

/** Milliseconds. The benchmarks share the machine with other tests here. */
export const BENCHMARK_TIMEOUT = 1_200_000;

/** Runs a benchmark at its smallest size. It must report figures, whatever they are. */
export async function expectFigures(name: string, env: Record<string, string> = {}): Promise<void> {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-figures-"));
  const file = join(dir.path, "rows.json");
  const command = [process.execPath, "bench/run.ts", name, "--quick", `--json=${file}`];
  await ok(command, { env, timeout: BENCHMARK_TIMEOUT });
  const rows = JSON.parse(readFileSync(file, "utf8")) as Row[];
  expect(rows).not.toBeEmpty();
  expect(rows.filter(({ ours }) => !Number.isFinite(ours.median))).toEqual([]);
}
