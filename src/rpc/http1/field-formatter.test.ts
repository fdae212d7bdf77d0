import { expect, test } from "bun:test";
import fc from "fast-check";
import { seed } from "../../testing/seed.ts";
import { FieldFormatter } from "./field-formatter.ts";

test("names have their sender's case, or else the canonical one", () => {
  const fields = [":status", "200", "etag", "a", "content-type", "b"];
  const text = new FieldFormatter().format(fields, 2, ["etag", "ETag"]);
  expect(text).toBe("ETag: a\r\nContent-Type: b\r\n");
});

test("a head is formatted the same whatever came before it, also after a refused one", () => {
  const formatLine = (name: string, value: string): string => {
    if (value === "bad") throw new Error("refused");
    return `${name}: ${value}\r\n`;
  };
  const field = fc.tuple(fc.constantFrom("ab", "cd"), fc.constantFrom("1", "1", "1", "2", "bad"));
  const head = fc.record({
    fields: fc.array(field, { maxLength: 3 }).map((fields) => fields.flat()),
    casing: fc.constantFrom(undefined, undefined, ["ab", "AB"]),
  });
  const property = fc.property(fc.array(head, { size: "medium" }), (heads) => {
    const formatter = new FieldFormatter(formatLine);
    for (const { fields, casing } of heads) {
      const format = () => formatter.format(fields, 0, casing);
      if (fields.includes("bad")) expect(format).toThrow("refused");
      else expect(format()).toBe(new FieldFormatter(formatLine).format(fields, 0, casing));
    }
  });
  fc.assert(property, { seed, numRuns: 300 });
});
