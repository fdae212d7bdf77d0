import { expect, test } from "bun:test";
import { importCycles, imports } from "./imports.ts";

/** The cycles among these files of src/, without the advice. */
function cyclesOf(files: Record<string, string>): string[] {
  const sources = new Map(Object.entries(files).map(([path, text]) => [`src/${path}`, text]));
  return importCycles(imports(sources)).map((text) => text.split(";")[0]!);
}

test.each([
  'import type {\n  A,\n  B,\n} from "../steps/start.ts";',
  'import { b } from "../steps/start.ts";',
  'export { b } from "../steps/start.ts";',
  'const load = () => import("../steps/start.ts");',
])("an import from above makes a cycle: %s", (statement) => {
  const above = 'import { a } from "../model/spec.ts";';
  expect(cyclesOf({ "cluster/model/spec.ts": statement, "cluster/steps/start.ts": above })).toEqual(
    [
      "files import each other: src/cluster/model/spec.ts → src/cluster/steps/start.ts → src/cluster/model/spec.ts",
      "directories import each other: src/cluster/model → src/cluster/steps → src/cluster/model",
    ],
  );
});

const client = {
  "client/mod.ts": 'export * from "./operator/operate.ts";',
  "client/operator/operate.ts": 'import { a } from "../informer.ts";',
  "client/informer.ts": "",
};

test("the client's entry point may export a directory that builds on the client", () => {
  expect(cyclesOf(client)).toEqual([]);
});

test("a file of the client that imports the entry point makes a cycle", () => {
  expect(cyclesOf({ ...client, "client/events.ts": 'import { a } from "./mod.ts";' })).toEqual([
    "directories import each other: src/client → src/client/mod.ts → src/client/operator → src/client",
  ]);
});
