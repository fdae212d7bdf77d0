import { expect, test } from "bun:test";
import { parseFile } from "./parse.ts";

const HEAD = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec:\n";

test("quotes and brackets may go on in lines that are not indented, as for Helm and kubectl", () => {
  const spec = `  a: 'one\n  two ''2''\nthree'\n  b: [\n  "x",\n  "z"\n  ]\n  c: {\n  d: 1}\n  e: "f\n\n  g"\n`;
  expect(parseFile(HEAD + spec, "a.yaml")[0]!.object).toMatchObject({
    spec: { a: "one two '2' three", b: ["x", "z"], c: { d: 1 }, e: "f\ng" },
  });
});

test("a quote that is never closed is an error in its own line", () => {
  expect(() => parseFile(`${HEAD}  a: 'one\n  b: 'two'\n`, "a.yaml")).toThrow(
    "a.yaml:5: Missing closing",
  );
});
