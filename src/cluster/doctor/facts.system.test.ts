import { expect, test } from "bun:test";
import { lacks } from "../../testing/needs.ts";
import { DataDir } from "../model/data-dir.ts";
import { gatherFacts } from "./facts.ts";

test.skipIf(lacks("root"))("an unwritable data directory cannot hold images", async () => {
  // Not even root can create files there.
  const { overlay } = await gatherFacts(new DataDir("/proc/self/kubun"));
  expect(overlay?.error).toMatch(/^E[A-Z]+: [a-z -]+$/);
});
