import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterFile } from "../model/cluster-file.ts";
import { processStartTime } from "../model/data-dir.ts";
import { type ClusterStatus, serveStatusSocket } from "../processes/status-socket.ts";
import { isRunningAndResponsive } from "./running.ts";

test.each([true, false])(
  "a main process is waited for until it responds (%p) or ends",
  async (responds) => {
    using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-running-"));
    await using main = Bun.spawn(["cat"], { stdin: "pipe" });
    const { pid } = main;
    const cluster = {
      id: "a",
      runDir: dir.path,
      pid,
      startTime: processStartTime(pid),
    } as ClusterFile;
    const answer = isRunningAndResponsive(cluster);
    using stack = new DisposableStack();
    if (responds)
      stack.defer(serveStatusSocket(dir.path, async () => ({ ready: true }) as ClusterStatus).stop);
    else main.kill();
    expect(await answer).toBe(responds);
  },
);
