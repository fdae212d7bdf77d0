import { expect, test } from "bun:test";
import { describeSelection } from "./selection.ts";

test("a build names the secrets and the ignored files that it leaves out, and counts many", () => {
  const ignored = Array.from({ length: 300 }, (_, i) => `/locales/${i}.json`);
  const lines = describeSelection([], { secrets: ["/.env"], ignored }).split("\n");
  expect(lines[0]).toStartWith('Leaving out ".env"');
  expect(lines[1]).toMatch(/^Leaving out "locales\/0.json", .* and 290 more, which Git ignores/);
  expect(lines).toHaveLength(3);
});

test("what tools leave in an ordinary project gets no note", () => {
  const ignored = ["/.DS_Store", "/web/.turbo", "/coverage", "/npm-debug.log", "/a.tsbuildinfo"];
  expect(describeSelection([], { ignored, secrets: ["/.env.test"] })).toBe("");
});
