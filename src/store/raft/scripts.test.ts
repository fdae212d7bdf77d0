// Runs the data-driven scripts in testdata/. `KUBUN_REWRITE=1 bun test` updates their expected
// output.
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runScript } from "./testing/script.ts";

const dir = join(import.meta.dirname, "testdata");
const names = readdirSync(dir).filter((name) => name.endsWith(".txt"));

for (const name of names) {
  test(`the script ${name} has the expected output`, () => {
    const path = join(dir, name);
    const script = readFileSync(path, "utf8");
    const outcome = runScript(script);
    if (process.env.KUBUN_REWRITE) writeFileSync(path, outcome);
    else expect(outcome).toBe(script);
  });
}

test("there are scripts", () => expect(names.length).toBeGreaterThan(8));
