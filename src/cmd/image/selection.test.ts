import { expect, test } from "bun:test";
import type { BuildContext } from "../../runtime/build/context.ts";
import { describeSelection } from "./selection.ts";

const context = {
  credentialPaths: [".env"],
  sensitivePaths: [] as string[],
  gitIgnoredPaths: Array.from({ length: 300 }, (_, i) => `${i}.log`),
  copiedIgnoredPaths: ["dist", "web/node_modules"],
} as BuildContext;

test("a build names the ignored output that it copies, and counts many files that it leaves out", () => {
  const lines = describeSelection(context, false).trimEnd().split("\n");
  expect(lines).toHaveLength(13);
  expect(lines[0]).toStartWith('Leaving out ".env"');
  expect(lines[11]).toStartWith("Leaving out 290 more");
  expect(lines[12]).toStartWith('Copying "dist" as build output');
  expect(describeSelection(context, true)).toBe(`${lines.slice(0, -1).join("\n")}\n`);
});
