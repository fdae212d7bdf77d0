import { expect, test } from "bun:test";
import { FieldLineReader } from "./field-lines.ts";

function readAll(text: string): (string[] | undefined)[] {
  const lines = new FieldLineReader(text, 0);
  const fields: (string[] | undefined)[] = [];
  while (!lines.done) {
    const name = lines.read();
    fields.push(name && [name.lowerCase, name.asReceived, lines.value]);
    if (!name) break;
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
