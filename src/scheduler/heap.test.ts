import { expect, test } from "bun:test";
import fc from "fast-check";
import { Heap } from "./heap.ts";

test("pop returns the smallest item after any pushes and deletes", () => {
  const step = fc.oneof(fc.record({ push: fc.nat(20) }), fc.record({ remove: fc.nat(50) }), fc.constant({ pop: true }));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const heap = new Heap<{ order: number }>((a, b) => a.order < b.order);
      const there: { order: number }[] = [];
      const without = (item: { order: number }) => there.splice(there.indexOf(item), 1);
      for (const s of steps) {
        if ("push" in s) {
          const item = { order: s.push };
          there.push(item);
          heap.push(item);
        } else if ("remove" in s) {
          const item = there[s.remove % Math.max(1, there.length)];
          if (item) expect(heap.delete(item)).toBe(true);
          if (item) without(item);
        } else {
          const first = heap.pop();
          expect(first?.order).toBe(there.length > 0 ? Math.min(...there.map((item) => item.order)) : undefined);
          if (first) without(first);
        }
        expect(heap.size).toBe(there.length);
      }
    }),
    { numRuns: 100 },
  );
});
