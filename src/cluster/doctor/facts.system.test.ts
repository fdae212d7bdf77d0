import { expect, test } from "bun:test";
import { lacks } from "../../testing/needs.ts";
import { DataDir } from "../model/data-dir.ts";
import { gather } from "./facts.ts";

test.skipIf(lacks("root"))("a data folder that nobody can write to carries no images", async () => {
  // Not even root makes anything there.
  const { overlay } = await gather(new DataDir("/proc/self/kubun"));
  expect(overlay?.error).toMatch(/^E[A-Z]+: [a-z -]+$/);
});
