import { expect, test } from "bun:test";
import { inBatches } from "./batches.ts";

test.each([0, 1, 50, 101])(
  "each of %d items is in one response, and no response is empty",
  async (length) => {
    const items = Array.from({ length }, (_, i) => i);
    const batches = await Array.fromAsync(inBatches(items, (batch) => batch));
    expect(batches.flat()).toEqual(items);
    expect(batches).toHaveLength(Math.ceil(length / 50));
  },
);
