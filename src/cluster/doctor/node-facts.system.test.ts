import { expect, test } from "bun:test";
import { lacks } from "../../testing/needs.ts";
import { DataDir } from "../model/data-dir.ts";
import { gatherNodeFacts } from "./node-facts.ts";

test.skipIf(lacks("root"))("an unwritable data directory cannot hold images", async () => {
  // Not even root can create files there.
  const { overlay } = await gatherNodeFacts(new DataDir("/proc/self/kubun"), {
    runtime: "embedded",
    dualStack: false,
    hasOwnCni: false,
  });
  expect(overlay?.error).toMatch(/^E[A-Z]+: [a-z -]+$/);
});
