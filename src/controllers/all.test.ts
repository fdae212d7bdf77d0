import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const text = (file: string) => readFileSync(join(import.meta.dirname, file), "utf8");

/** These controllers run only in some Kubernetes versions, so other clusters do not load them. */
const loadedAlone = [
  "./certificates/pod-request-cleaner.ts",
  "./devicetainteviction/controller.ts",
  "./rootca/trust-bundle.ts",
];

test("all.ts imports every other controller in the table", () => {
  const descriptors = readdirSync(join(import.meta.dirname, "descriptors"))
    .map((file) => text(`descriptors/${file}`))
    .join();
  const inTable = Array.from(descriptors.matchAll(/import\("\.([^"]+)"\)/g), ([, file]) => file!);
  const together = Array.from(text("all.ts").matchAll(/^import "([^"]+)"/gm), ([, file]) => file!);
  expect([...together, ...loadedAlone].sort()).toEqual([...new Set(inTable)].sort());
});

test("no test of a controller goes without CheckedManager's check", () => {
  const files = readdirSync(import.meta.dirname, { recursive: true, encoding: "utf8" });
  const unchecked = files.filter(
    (file) => file.endsWith(".ts") && /new ControllerManager\(/.test(text(file)),
  );
  expect(unchecked).toEqual([]);
});
