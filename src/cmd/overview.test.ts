import { expect, test } from "bun:test";
import up from "./cluster/up.ts";
import { withConfigFlag } from "./model/flag-file.ts";
import { helpText, shortHelpText } from "./model/help.ts";
import { fullOverview, shortOverview } from "./overview.ts";
import { commands } from "./table.ts";

/**
 * The lines that are too long, although they could be broken. Examples are broken only before a
 * flag.
 */
const tooLong = (text: string, width: number): string[] =>
  text
    .split("\n")
    .filter(
      (line) =>
        line.length > width &&
        / \S+ \S/.test(line.trim()) &&
        !/^ +(\S*kubun|-|export|source)/.test(line),
    );

test("the short help fits a terminal of 80 by 24, with the prompt below it", () => {
  const lines = shortOverview(80).trimEnd().split("\n");
  expect(lines.length).toBeLessThan(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

test("the short help of up fits the same terminal, has only flags that exist, and says how to see all", () => {
  const lines = shortHelpText(up, 80, commands).trimEnd().split("\n");
  expect(lines.length).toBeLessThan(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(Object.keys(up.flags)).toEqual(expect.arrayContaining(Object.keys(up.everydayFlags!)));
  expect(lines).toContainEqual(expect.stringMatching(/^ +--nodes N +number of nodes/));
  expect(lines.at(-1)).toBe("'kubun up --help | less' shows all flags.");
});

test("all help is wrapped to the terminal", async () => {
  for (const width of [60, 80, 120]) {
    expect(tooLong(fullOverview(width), width)).toEqual([]);
    for (const row of commands)
      expect(
        tooLong(helpText(withConfigFlag(await row.load()), width, commands), width),
        row.name,
      ).toEqual([]);
  }
});

test("the flags of the examples come first, and a long example stays one shell command", () => {
  const help = helpText(up, 50);
  expect(help).toMatch(/Common flags:\n +--name NAME .*--detach .*\nOther flags:\n.*--pod-cidr/s);
  expect(help).toContain("  kubun up --name dev --detach --nodes 3 \\\n    --network calico\n");
});

test("help --all has no internal command", () => {
  expect(fullOverview(80)).toContain("\n  rotate ");
  expect(fullOverview(80)).not.toMatch(/Internal|\n {2}stop-pods /);
});
