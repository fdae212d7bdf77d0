import { expect, test } from "bun:test";
import { withProgressMessages } from "./working.ts";

test("slow work prints progress on a terminal, but quick work and pipes get none", async () => {
  const lines: string[] = [];
  const printed = Promise.withResolvers<void>();
  const write = (text: string) => {
    lines.push(text);
    if (lines.length === 2) printed.resolve();
  };
  expect(
    await withProgressMessages(
      "stopping",
      () => printed.promise.then(() => 7),
      { isTTY: true, write },
      1,
    ),
  ).toBe(7);
  expect(lines).toEqual(["… stopping, 2 s\n", "… stopping, 12 s\n"]);
  await withProgressMessages("stopping", async () => {}, { isTTY: true, write }, 1);
  await withProgressMessages("stopping", () => Bun.sleep(5), { write }, 1);
  expect(lines).toHaveLength(2);
});
