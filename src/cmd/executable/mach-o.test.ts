import { expect, test } from "bun:test";
import { removeSignature } from "./mach-o.ts";

const machO = (commands: number[][], rest: number[]): Buffer =>
  Buffer.from(
    Uint32Array.of(
      0xfeedfacf,
      0,
      0,
      0,
      commands.length,
      4 * commands.flat().length,
      0,
      0,
      ...commands.flat(),
      ...rest,
    ).buffer,
  );

test("removing the signature keeps the other load commands, and every offset in the file", () => {
  const [first, signature, last] = [
    [0x19, 12, 7],
    [0x1d, 16, 100, 200],
    [0x2a, 8],
  ];
  const file = machO([first, signature, last], [42]);
  const unsigned = machO([first, last], [0, 0, 0, 0, 42]);
  removeSignature(file);
  expect(file).toEqual(unsigned);
  removeSignature(file);
  expect(file).toEqual(unsigned);
});
