// @needs linux
import { expect, test } from "bun:test";
import { readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { tempDirectories } from "../platform/linux/testing.ts";
import { removeAllPods } from "./remove-all.ts";

const makeDir = tempDirectories("remove-all-");

test("a stop keeps the links that lead to a kind node's log directories", async () => {
  const top = makeDir("node", "kubelet/plugins", "log/pods", "log/containers");
  const rootDir = join(top, "kubelet");
  symlinkSync(join(top, "log/pods"), join(rootDir, "logs"));
  symlinkSync(join(top, "log/containers"), join(rootDir, "container-logs"));
  await removeAllPods({ rootDir }, { keepsRecords: true });
  expect(readdirSync(rootDir).sort()).toEqual(["container-logs", "logs"]);
});
