import { expect, test } from "bun:test";
import { Deframer, prefix } from "./framing.ts";

const messages = [[1, 2, 3], [], [4, 5, 6, 7, 8, 9]];
const stream = Uint8Array.from(messages.flatMap((bytes) => [...prefix(bytes.length), ...bytes]));

test.each([0, 4])("messages follow a headroom of %d bytes, wherever the chunks end", (headroom) => {
  for (let first = 0; first <= stream.length; first++) {
    for (let second = first; second <= stream.length; second++) {
      const found: number[][] = [];
      let credit = 0;
      const deframer = new Deframer(6, {
        headroom,
        frame(_flags, data, cost, start) {
          expect(start).toBe(headroom);
          // The listener may write there.
          data.fill(255, 0, start);
          found.push([...data.subarray(start)]);
          credit += cost;
        },
      });
      for (const [from, to] of [
        [0, first],
        [first, second],
        [second, stream.length],
      ]) {
        const buffered = deframer.push(stream.subarray(from, to));
        credit += buffered;
      }
      expect([found, credit, stream.includes(255)]).toEqual([messages, stream.length, false]);
    }
  }
});
