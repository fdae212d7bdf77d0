// @reads bench/scale/
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeTurns } from "../../bench/scale/turns.ts";

test("names the code of a long turn in its phase, and ignores the samples around it", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-turns-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  const node = (id: number, functionName: string, children: number[] = []) => ({
    id,
    callFrame: { functionName, url: functionName === "scan" ? "file:///root/store/keys.ts" : "" },
    children,
  });
  const profile = {
    nodes: [node(1, "(root)", [2, 4]), node(2, "sync", [3]), node(3, "scan"), node(4, "other")],
    samples: [4, 3, 3, 3, 4],
    timeDeltas: Array(5).fill(100_000),
  };
  const turns = [{ start: 150, duration: 300, cpu: 280 }];
  const file = join(dir, "profile");
  writeFileSync(file, `${JSON.stringify({ pid: 1, time: 2000, turns, profile })}\n{"pid":1,"ti`);
  const phases = [
    { name: "fill", start: 0 },
    { name: "rollouts", start: 1000 },
  ];
  expect(await describeTurns(file, new Set([1]), phases)).toStartWith(
    "rollouts: longest turns\n  300 ms, of which 280 on the CPU\n    100% scan (keys.ts) < sync\nrollouts: busiest",
  );
});
