// @integration
import { expect, spyOn, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { identifyProcess, isBusy } from "../platform/process.ts";
import { procStat } from "../platform/process-table.ts";
import { until } from "../testing/until.ts";
import { isResponding } from "./main-process.ts";
import type { ClusterFile } from "./model/cluster-file.ts";

test("a process that was spawned before its data directory existed logs there", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-main-process-"));
  try {
    const file = join(dir, "kubun.log");
    const script = `
      import { openSync } from "node:fs";
      import { logger } from "../platform/log.ts";
      import { redirectErrorsToLog } from "./main-process.ts";
      redirectErrorsToLog({ openLog: () => openSync(${JSON.stringify(file)}, "a") });
      logger("kube-apiserver").warn("A warning");
      process.stderr.write("an error\\n");`;
    expect(
      spawnSync(process.execPath, ["--eval", script], { cwd: import.meta.dirname, stdio: "ignore" })
        .status,
    ).toBe(0);
    expect(readFileSync(file, "utf8")).toMatch(/^W.* kube-apiserver\] A warning\nan error\n$/);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

/**
 * The simulated seconds after which `isResponding` gives up on a process that has no status socket.
 */
async function patienceWith(state: "busy" | "stopped"): Promise<number> {
  await using child = Bun.spawn(["sh", "-c", "while :; do :; done"]);
  using _ = { [Symbol.dispose]: () => child.kill("SIGKILL") };
  const id = identifyProcess(child.pid)!;
  if (state === "stopped") child.kill("SIGSTOP");
  await until(`a ${state} process`, () =>
    state === "busy" ? isBusy(id) : procStat(id.pid)?.[0] === "T",
  );
  let seconds = 0;
  using _clock = spyOn(performance, "now").mockImplementation(() => 1000 * seconds++);
  const cluster = { runDir: "/nonexistent", pid: id.pid, startTime: id.start } as ClusterFile;
  await expect(isResponding(cluster)).rejects.toThrow("does not respond");
  return seconds;
}

test("a main process that waits for a CPU or a disk has a minute to respond, and a stopped one ten seconds", async () => {
  expect(await patienceWith("stopped")).toBeWithin(10, 20);
  expect(await patienceWith("busy")).toBeWithin(60, 70);
});
