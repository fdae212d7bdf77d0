import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { Entry } from "./entry.ts";
import { Row, SortedRows } from "./rows.ts";

const row = (key: string) => new Row(key, new Entry(key, 1, { metadata: {} }));
const keyOf = (n: number) => String(n).padStart(4, "0");

test("rows stay sorted and counted after any inserts and deletes", async () => {
  const some = fc.array(fc.record({ key: fc.nat(1500), gone: fc.boolean() }), { maxLength: 1000 });
  await fc.assert(
    fc.property(some, fc.nat(1500), fc.nat(1500), fc.boolean(), (steps, from, end, ordered) => {
      const rows = new SortedRows();
      const keys = new Set<string>();
      for (let i = 0; ordered && i < 1000; i++) {
        rows.add(row(keyOf(i)));
        keys.add(keyOf(i));
      }
      for (const { key, gone } of steps) {
        if (gone) rows.delete(keyOf(key));
        else rows.add(row(keyOf(key)));
        if (gone) keys.delete(keyOf(key));
        else keys.add(keyOf(key));
      }
      for (const span of [
        { from: "" },
        { from: keyOf(from) },
        { from: keyOf(from), end: keyOf(end) },
      ]) {
        const found: string[] = [];
        rows.visit(span, ({ key }) => void found.push(key));
        expect(found).toEqual(
          [...keys].sort().filter((k) => k >= span.from && (!span.end || k < span.end)),
        );
        expect(rows.count(span)).toBe(found.length);
      }
      expect(rows.isEmpty).toBe(keys.size === 0);
    }),
    { numRuns: 20 },
  );
});
