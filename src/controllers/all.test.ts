import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const text = (file: string) => readFileSync(join(import.meta.dirname, file), "utf8");

/** These run in some Kubernetes versions only, and other clusters do without their code. */
const loadedAlone = ["./certificates/pod-request-cleaner.ts", "./devicetainteviction/controller.ts", "./rootca/trust-bundle.ts"];

test("all other controllers of the table are among those that are loaded together", () => {
  const inTable = Array.from(text("table.ts").matchAll(/import\("([^"]+)"\)/g), ([, file]) => file!);
  const together = Array.from(text("all.ts").matchAll(/^import "([^"]+)"/gm), ([, file]) => file!);
  expect([...together, ...loadedAlone].sort()).toEqual([...new Set(inTable)].sort());
});
