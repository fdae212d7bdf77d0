// @needs linux
import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir, uptime } from "node:os";
import { join } from "node:path";
import { MAX_PAUSE, PauseRecord } from "./record.ts";

test.each([
  ["goes on while its backup lives and is in time", true, 0, false],
  ["goes on just after its deadline, which the backup itself enforces", true, MAX_PAUSE, false],
  ["ends once its backup has died", false, 0, true],
  ["ends once it is overdue, although its backup lives", true, 2 * MAX_PAUSE, true],
])("a pause %s", async (_, isAlive, age, ends) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-pause-"));
  using held = new DisposableStack();
  const record = new PauseRecord(dir.path);
  held.use(await record.lock());
  record.begin({ containers: [], since: uptime() - age });
  if (!isAlive) held.dispose();
  expect([await record.endIfAbandoned(), record.isActive]).toEqual([ends, !ends]);
});
