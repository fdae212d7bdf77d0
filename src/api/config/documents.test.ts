import { expect, test } from "bun:test";
import { parseDocuments } from "./documents.ts";

test("documents end only at markers in the first column, and empty ones are dropped", () => {
  const text =
    "a: |\n  ---\n  ...\nb: ---\n---x: 1\n--- {c: 1}\n---\n# nothing\n---\n\ufeffd: 1\n...\ne: 1\n";
  expect(parseDocuments(text)).toEqual([
    { a: "---\n...\n", b: "---", "---x": 1 },
    { c: 1 },
    { d: 1 },
    { e: 1 },
  ]);
});

test("no is false even where a directive asks for YAML 1.2", () => {
  expect(parseDocuments("%YAML 1.2\n---\na: no\n")).toEqual([{ a: false }]);
});

test("names and paths that resemble numbers stay strings, and both octal forms are numbers", () => {
  expect(parseDocuments("[e2, ., E5, -e1, 0x_, 0644, 0o644, 1e3, .5, -.inf]")).toEqual([
    ["e2", ".", "E5", "-e1", "0x_", 420, 420, 1000, 0.5, Number.NEGATIVE_INFINITY],
  ]);
});

test("a syntax error names its line in the file, and a no-break space that may have caused it", () => {
  expect(() => parseDocuments("a: 1\n---\nb:\u00a01\nc: 2\n")).toThrow(
    /^yaml: line 3: .*; line 3 has a no-break space/,
  );
});
