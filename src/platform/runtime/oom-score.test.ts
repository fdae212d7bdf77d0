// @needs linux
import { expect, test } from "bun:test";
import { join } from "node:path";
import { mustRun } from "../process.ts";

/**
 * Runs a process that starts with the score 900 and asks for `score`. Any process may return to the
 * score that it inherited, so this needs no capability.
 */
async function scoresAfterAskingFor(score: number): Promise<Record<string, number>> {
  const script = `
    import { readFileSync, writeFileSync } from "node:fs";
    import { lowerOomScore } from ${JSON.stringify(join(import.meta.dirname, "oom-score.ts"))};
    import { run, runSync } from ${JSON.stringify(join(import.meta.dirname, "../process.ts"))};
    import { spawnPiped } from ${JSON.stringify(join(import.meta.dirname, "spawn.ts"))};
    const file = "/proc/self/oom_score_adj";
    writeFileSync(file, "900");
    lowerOomScore(${score});
    console.log(JSON.stringify({
      run: +(await run(["cat", file])).stdout,
      runSync: +runSync(["cat", file]).stdout,
      spawnPiped: +(await new Response(spawnPiped(["cat", file]).stdout).text()),
      own: +readFileSync(file, "utf8"),
    }));`;
  return JSON.parse(await mustRun([process.execPath, "-e", script]));
}

const children = { run: 900, runSync: 900, spawnPiped: 900 };
const inherited = Number(await Bun.file("/proc/self/oom_score_adj").text());

test("children do not inherit a lowered oom_score_adj", async () => {
  const own = Math.min(inherited, 900);
  expect(await scoresAfterAskingFor(own)).toEqual({ ...children, own });
});

test("a process carries on whether or not the kernel allows a negative oom_score_adj", async () => {
  const probe = Bun.spawnSync(["sh", "-c", "echo -999 > /proc/self/oom_score_adj"]);
  const own = probe.success ? -999 : 900;
  expect(await scoresAfterAskingFor(-999)).toEqual({ ...children, own });
});

test("an oom_score_adj is never raised", async () => {
  expect(await scoresAfterAskingFor(1000)).toEqual({ ...children, own: 900 });
});
