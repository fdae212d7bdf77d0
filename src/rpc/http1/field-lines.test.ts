import { expect, test } from "bun:test";
import { FieldLineReader } from "./field-lines.ts";

function readAll(text: string, lines = new FieldLineReader()): (string[] | undefined)[] {
  lines.start(text, 0);
  const fields: (string[] | undefined)[] = [];
  while (!lines.done) {
    const line = lines.read();
    fields.push(line && [line.name, line.nameAsReceived, line.value]);
    if (!line) break;
  }
  return fields;
}

test("a field has its name in both cases, and its value without surrounding whitespace", () => {
  expect(readAll("ETag: \t a: \xe9 \r\nX-Empty:")).toEqual([
    ["etag", "ETag", "a: \xe9"],
    ["x-empty", "X-Empty", ""],
  ]);
});

test("names with the same hash are told apart", () => {
  expect(readAll("Aa: 1\r\nBB: 2\r\nAa: 3").map((field) => field?.[1])).toEqual(["Aa", "BB", "Aa"]);
});

test("a head is read the same whatever the connection's previous head was", () => {
  const heads = ["a: b", "a: bc", "A: b", "a: b\r\nc: d", "a: b\rc", "a: b\r", "a: b\0", "a:", "a"];
  for (const before of heads)
    for (const head of heads) {
      const lines = new FieldLineReader();
      readAll(before, lines);
      expect(readAll(head, lines), JSON.stringify([before, head])).toEqual(readAll(head));
    }
});

test.each([
  ": a",
  "a",
  "a : b",
  " a: b",
  "a\r\nb: c",
  "a: b\rc",
  "a: b\nc: d",
  "a: b\r",
  "a: \0",
  "a: \x7f",
  "\xe9: a",
])("the field line %j is malformed", (line) => expect(readAll(line)).toEqual([undefined]));
