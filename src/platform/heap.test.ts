import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { Heap } from "./heap.ts";

test("pop returns the smallest item after any pushes and deletes", async () => {
  const step = fc.oneof(
    fc.record({ push: fc.nat(20) }),
    fc.record({ remove: fc.nat(50) }),
    fc.constant({ pop: true }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const heap = new Heap<{ order: number }>((a, b) => a.order < b.order);
      const reference: { order: number }[] = [];
      const without = (item: { order: number }) => reference.splice(reference.indexOf(item), 1);
      for (const s of steps) {
        if ("push" in s) {
          const item = { order: s.push };
          reference.push(item);
          heap.push(item);
        } else if ("remove" in s) {
          const item = reference[s.remove % Math.max(1, reference.length)];
          if (item) expect(heap.delete(item)).toBe(true);
          if (item) without(item);
        } else {
          const first = heap.pop();
          expect(first?.order).toBe(
            reference.length > 0 ? Math.min(...reference.map((item) => item.order)) : undefined,
          );
          if (first) without(first);
        }
        expect(heap.size).toBe(reference.length);
      }
    }),
    { numRuns: 100 },
  );
});
