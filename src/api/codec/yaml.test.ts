import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { parseJson } from "./exact.ts";
import { decodeYaml, encodeWithLibrary, encodeYaml } from "./yaml.ts";

test("scalars read as Go's YAML reads them", () => {
  const text =
    'a: yes\nb: "yes"\nc: 0644\nd: 12:30\ne: 2026-01-01\nf: 2026-01-01T00:00:00Z\ng: ~\nh: 1.5\ni: 1e3\nj: 0x10\n1: one';
  expect(decodeYaml(text).value).toEqual({
    a: true,
    b: "yes",
    c: 420,
    d: "12:30",
    e: "2026-01-01",
    f: "2026-01-01T00:00:00Z",
    g: null,
    h: 1.5,
    i: 1000,
    j: 16,
    "1": "one",
  });
});

test("anchors and merge keys are followed", () => {
  expect(decodeYaml("a: &x {b: 1}\nc:\n  <<: *x\n  d: 2").value).toEqual({
    a: { b: 1 },
    c: { b: 1, d: 2 },
  });
});

test("duplicate keys are reported by path, and the last one wins", () => {
  expect(decodeYaml("a: 1\nb:\n- c: 1\n  c: 2\n")).toEqual({
    value: { a: 1, b: [{ c: 2 }] },
    duplicates: ["b[0].c"],
    duplicatesMessage: 'yaml: unmarshal errors:\n  line 4: key "c" already set in map',
  });
});

test("a syntax error names the line", () => {
  expect(() => decodeYaml("a: [1\nb: 2")).toThrow(/^yaml: line \d+: /);
});

test("bytes are read in the encodings that YAML has, and refused in others", () => {
  const text = "a: ä€\nb: 1\n";
  const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");
  const value = { a: "ä€", b: 1 };
  expect(decodeYaml(Buffer.from(text)).value).toEqual(value);
  expect(decodeYaml(Buffer.from(`\ufeff${text}`)).value).toEqual(value);
  expect(decodeYaml(utf16).value).toEqual(value);
  expect(decodeYaml(Buffer.from(utf16).swap16()).value).toEqual(value);
  expect(() => decodeYaml(Buffer.from("a: ok\nb: M\xfcnchen\nc: 1\n", "latin1"))).toThrow(
    "yaml: the text is not valid UTF-8; save it as UTF-8",
  );
});

test("all line endings are accepted, and a pasted code fence is reported", () => {
  expect(decodeYaml("a: 1\rb:\r  c: 2\r").value).toEqual({ a: 1, b: { c: 2 } });
  expect(decodeYaml("a: |\r\n  x\r\n  y\r\n").value).toEqual({ a: "x\ny\n" });
  expect(() => decodeYaml("```yaml\na: 1\nb: 2\n```\n")).toThrow(
    "yaml: line 1: found ```, a Markdown code fence, which is not YAML",
  );
  expect(decodeYaml("a: |\n  ```\n  b\n").value).toEqual({ a: "```\nb\n" });
});

test("keys and values that resemble a merge key do not merge", () => {
  for (const value of [
    { "<<": [] },
    { "<<": 0 },
    { a: ["<<"] },
    { "": { "<<": { "<<": { b: 1 } } } },
  ])
    expect(decodeYaml(encodeYaml(value)).value).toEqual(value as never);
  expect(decodeYaml("a: &a\n  b: 1\nc:\n  <<: *a\n").value).toEqual({ a: { b: 1 }, c: { b: 1 } });
});

test("what is written is read back the same", async () => {
  await fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue()), (value) => {
      const clean = parseJson(JSON.stringify(value));
      expect(decodeYaml(encodeYaml(clean)).value).toEqual(clean);
    }),
  );
});

test.each<[string, unknown]>([
  ['a: "1"# note', { a: "1" }],
  ["a:\n|-\n  text\nb:\n|-\nc: 1", { a: "text", b: "", c: 1 }],
  ["a: [1]# note", { a: [1] }],
  ["a: |# note\n  text\n", { a: "text\n" }],
  ["a:\n  b: {\nc: 1,\nd: [\n2]\n}\n  e: 3", { a: { b: { c: 1, d: [2] }, e: 3 } }],
  ["a:\n  b: \"x\ny\"\n  c: 'p\nq'", { a: { b: "x y", c: "p q" } }],
  ["a: [cat, -]\nb: [-, x]", { a: ["cat", "-"], b: ["-", "x"] }],
  [String.raw`a: "it\'s \\'"`, { a: String.raw`it's \'` }],
])("%j is read as go-yaml reads it", (text, value) => {
  expect(decodeYaml(text).value).toEqual(value);
});

test.each([
  ["a: [1,\nb: 2\nc: 3\nd: 4\n", "line 2"],
  ['a: "1\nb: 2\nc: "3"\n', "line 1"],
  ["a: [\n1]\nb: 2\nc: @x\n", "line 4"],
])("the error of %j is in %s", (text, line) => {
  expect(() => decodeYaml(text)).toThrow(`yaml: ${line}:`);
});

test("the block structure is written as the library writes it", async () => {
  const pieces = [
    "a",
    "y",
    "No",
    "e",
    "1",
    "-",
    ".",
    "/",
    "_",
    " ",
    "\n",
    "\t",
    ":",
    "#",
    '"',
    "%",
    "---",
    "<<",
    "é",
  ];
  const text = fc.oneof(fc.string({ unit: fc.constantFrom(...pieces), maxLength: 5 }), fc.string());
  const { record } = fc.letrec<{ value: unknown; record: object }>((tie) => ({
    value: fc.oneof(
      { depthSize: "small" },
      text,
      fc.oneof(
        fc.integer(),
        fc.double({ noNaN: true }),
        fc.bigInt(),
        fc.constantFrom(true, null, undefined),
      ),
      fc.array(tie("value"), { maxLength: 3 }),
      tie("record"),
    ),
    record: fc.dictionary(text, tie("value"), { maxKeys: 4, noNullPrototype: true }),
  }));
  await fc.assert(
    fc.property(record, (value) => void expect(encodeYaml(value)).toBe(encodeWithLibrary(value))),
    { numRuns: 300 },
  );
});
