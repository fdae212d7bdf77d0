import { expect, test } from "bun:test";
import { importCycles, imports, withoutUpwardTypes } from "./imports.ts";

/** The cycles among these files of src/, without the advice. */
function cyclesOf(files: Record<string, string>): string[] {
  const sources = new Map(Object.entries(files).map(([path, text]) => [`src/${path}`, text]));
  return importCycles(imports(withoutUpwardTypes(sources))).map((text) => text.split(";")[0]!);
}

const cyclesWithModel = (name: string, text: string): string[] =>
  cyclesOf({
    [`cluster/model/${name}.ts`]: text,
    "cluster/steps/start.ts": `import { a } from "../model/${name}.ts";`,
  });

const TYPE_IMPORT = 'import type {\n  A,\n  B,\n} from "../steps/start.ts";';

test("the Distribution may import types from the code that calls it", () => {
  expect(cyclesWithModel("distribution", TYPE_IMPORT)).toEqual([]);
});

test("a type import of another file makes a cycle", () => {
  expect(cyclesWithModel("spec", TYPE_IMPORT)).toHaveLength(2);
});

test.each([
  'import { b } from "../steps/start.ts";',
  'import { type B } from "../steps/start.ts";',
  'export { b } from "../steps/start.ts";',
  'const load = () => import("../steps/start.ts");',
])("a runtime import of the Distribution makes a cycle: %s", (statement) => {
  expect(cyclesWithModel("distribution", `${TYPE_IMPORT}\n${statement}`)).toEqual([
    "files import each other: src/cluster/model/distribution.ts → src/cluster/steps/start.ts → src/cluster/model/distribution.ts",
    "directories import each other: src/cluster/model → src/cluster/steps → src/cluster/model",
  ]);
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
