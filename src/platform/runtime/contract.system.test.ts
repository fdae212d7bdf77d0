// The contract of the runtime interface, on each adapter. It needs no root, but a download.
//
// @peers deno
// @reads src/platform/runtime/testing/
import { beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { deno } from "../../../test/e2e/support/tools.ts";
import { mustRun } from "../process.ts";
import { contract } from "./testing/contract.ts";

const runtimes = {
  Bun: () => [process.execPath],
  Deno: () => [deno(), "run", "--allow-all"],
};

describe.each(Object.entries(runtimes))("on %s", (_, command) => {
  let results: Record<string, string>;
  beforeAll(async () => {
    const program = join(import.meta.dirname, "testing/contract.ts");
    results = JSON.parse(await mustRun([...command(), program]));
  });

  test.each(Object.keys(contract))("%s", (name) => {
    expect(results[name]).toBe("passed");
  });
});
