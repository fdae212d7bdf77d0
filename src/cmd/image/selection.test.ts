import { expect, test } from "bun:test";
import { describeSelection } from "./selection.ts";

const context = { sensitivePaths: [] };

test("a build names the secrets and the ignored files that it leaves out, and counts many", () => {
  const ignored = Array.from({ length: 300 }, (_, i) => `/locales/${i}.json`);
  const lines = describeSelection(context, { secrets: ["/.env"], ignored }, true).split("\n");
  expect(lines[0]).toStartWith('Leaving out ".env"');
  expect(lines[1]).toEndWith("add !locales/0.json to .dockerignore.");
  expect(lines.slice(11)).toEqual(["Leaving out 290 more for that reason.", ""]);
});

test("what tools leave in an ordinary project gets no note", () => {
  const ignored = ["/.DS_Store", "/web/.turbo", "/coverage", "/npm-debug.log", "/a.tsbuildinfo"];
  expect(describeSelection(context, { ignored })).toBe("");
});
