import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { Logind } from "./logind.ts";
import { NodeShutdown, SHUTDOWN_FILE } from "./manager.ts";

test.each([
  ["an empty file", "", 0],
  [
    "upstream's unfinished shutdown",
    '{"startTime":"1970-01-01T00:01:00Z","endTime":"0001-01-01T00:00:00Z"}',
    60,
  ],
])("the kubelet starts from %s", (_, text, start) => {
  using cleanUp = new DisposableStack();
  const rootDir = mkdtempSync(join(tmpdir(), "kubun-shutdown-"));
  cleanUp.defer(() => rmSync(rootDir, { recursive: true }));
  cleanUp.use(spyOn(Logind, "connect").mockRejectedValue(new Error("no bus")));
  writeFileSync(join(rootDir, SHUTDOWN_FILE), text);
  const shutdown = new NodeShutdown({
    groups: [],
    rootDir,
    activePods: () => [],
    killPod: async () => {},
    onReadinessChanged() {},
    recordEvent() {},
    log: logger("shutdown-test"),
    clock: new SimulatedClock(),
  });
  shutdown.start();
  shutdown.stop();
  expect(shutdown.times).toEqual({ start, end: 0 });
});
