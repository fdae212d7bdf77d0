// `down` follows kubectl's context, and `up` does not. So an `up` that a page or a message tells a
// user to run must name its cluster, or it creates a second one.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, callsOf, pages } from "./doc-blocks.ts";

const root = join(import.meta.dirname, "../..");
const read = (file: string): string => readFileSync(join(root, file), "utf8");

const SELECTS_CLUSTER = /--(name|data-dir|help)\b/;

/** `up` by itself is the command's name. With these around it, it is something to type. */
const INSTRUCTIONS: readonly RegExp[] = [
  /(?:kubun |`)up --?[a-z][^`'"\n]*/g,
  /sudo \S*kubun up\b[^`'"\n]*/g,
  /\b(?:[Rr]un|[Uu]se|[Cc]all|then) \\?[`'](?:kubun )?up\\?[`']/g,
];

const unnamedIn = (text: string): string[] =>
  INSTRUCTIONS.flatMap((pattern) => text.match(pattern) ?? []).filter(
    (command) => !SELECTS_CLUSTER.test(command),
  );

/** These record what was run or stored, and tell nobody to run it. */
const RECORDS: Readonly<Record<string, string>> = {
  "src/cluster/node/processes.ts": "kubun up --nodes",
};

const findings = (file: string, commands: readonly string[]): string[] =>
  commands.filter((command) => command !== RECORDS[file]).map((command) => `${file}: ${command}`);

test("an instruction without a name is found, and the command's name is not", () => {
  expect(unnamedIn("Run `down`, and then `up`. Or run `up --nodes 2`.")).toHaveLength(2);
  expect(unnamedIn("`sudo bin/kubun up`, or use 'kubun up'")).toHaveLength(2);
  expect(unnamedIn("`kubun up` installs it. Run `kubun up --detach --name dev`.")).toEqual([]);
});

test("no page gives up without the cluster's name", () => {
  const manual = [...pages, "CONTRIBUTING.md"].filter((page) => !page.includes("/internals/"));
  const found = manual.flatMap((page) => {
    const text = read(page);
    const calls = blocksOf(page, text)
      .flatMap((block) => callsOf(block.text))
      .map((words) => words.join(" "))
      .filter((call) => /^up\b/.test(call) && !SELECTS_CLUSTER.test(call));
    return findings(page, [...calls, ...unnamedIn(text.replace(/```.*?```/gs, ""))]);
  });
  expect(found).toEqual([]);
});

test("no message gives up without the cluster's name", () => {
  const sources = [...new Bun.Glob("src/**/*.{ts,tsx}").scanSync(root)].filter(
    (file) => !/\.test\.ts$|\/gen\//.test(file),
  );
  const found = sources.flatMap((file) => {
    const lines = read(file)
      .split("\n")
      .filter((line) => line.includes("kubun up") && !/^\s*(\/\/|\/?\*)/.test(line));
    return findings(file, lines.flatMap(unnamedIn));
  });
  expect(found).toEqual([]);
});
