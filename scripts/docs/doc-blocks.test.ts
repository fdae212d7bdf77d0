// Checks that the docs use only existing commands and flags. test/e2e/install/docs.test.ts runs them.
//
// @reads README.md ARCHITECTURE.md CONTRIBUTING.md docs/ src/
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { withConfigFlag } from "../../src/cmd/model/flag-file.ts";
import { parseFlags } from "../../src/cmd/model/flags.ts";
import { commandOf } from "../../src/cmd/names.ts";
import { blocksOf, callsOf, firstLineNotPrinted, pages, proseCommandsOf } from "./doc-blocks.ts";

test("kubun commands are found in shell text", () => {
  const text = [
    "D=/tmp kubun store --name=a \\",
    "  --data-dir=$D 2>$D/log &",
    "kubun calico crds | kubectl apply -f -   # kubun nothing",
    "cat <<END",
    "kubun none",
    "END",
    "npm run up -- --detach",
    "sudo kubun down",
    "",
  ].join("\n");
  expect(callsOf(text)).toEqual([
    ["store", "--name=a", "--data-dir=$D"],
    ["calico", "crds"],
    ["up", "--detach"],
    ["down"],
  ]);
  const page = [
    "<!-- test: alone, stays, first: cd /, then: pwd -->",
    "```sh",
    "sleep 1d",
    "```",
    "",
    "```sh",
    "ls",
    "```",
    "",
  ].join("\n");
  expect(blocksOf("x.md", page)).toEqual([
    {
      page: "x.md",
      line: 3,
      text: "sleep 1d\n",
      test: "alone",
      stays: true,
      first: "cd /",
      check: "pwd",
    },
    { page: "x.md", line: 7, text: "ls\n" },
  ]);
});

test("shown output may differ in numbers and omit text, but not differ in words, versions or order", () => {
  const printed = "NAME  AGE  VERSION\nvm    12s  v1.37.3\nSaved to /home/jo/dev.backup\n";
  expect(
    firstLineNotPrinted("NAME AGE VERSION\n…\nvm 1s v1.37.3\n\nSaved to …/dev.backup\n", printed),
  ).toBeUndefined();
  expect(firstLineNotPrinted("vm 1s v1.36.0\n", printed)).toBe("vm 1s v1.36.0");
  expect(firstLineNotPrinted("NAME AGE\n", printed)).toBe("NAME AGE");
  expect(firstLineNotPrinted("vm …\nNAME …\n", printed)).toBe("NAME …");
});

test("every block of the pages is run by a test, or says why not", () => {
  const silent = pages
    .flatMap((page) => blocksOf(page))
    .filter(({ test, untested }) => !test && !untested);
  expect(silent.map(({ page, line }) => `${page}:${line}`)).toEqual([]);
});

test("no block of the manual relies on kubectl's current context", () => {
  const usesCurrentContext =
    /(?:^|[|(;&]) *(?:kubectl|helm(?! create )) (?!config |--context |--kube-context |--kubeconfig )/m;
  // The README and the two tours are each one sequence, whose first commands select the context.
  const blocks = pages
    .flatMap((page) => blocksOf(page))
    .filter(({ page, test }) => page !== "README.md" && test !== "tour" && test !== "hosts");
  const unpinned = blocks.filter(({ text }) =>
    usesCurrentContext.test(text.split(/^export KUBECONFIG=|^(?:sudo )?kubun run /m)[0]!),
  );
  expect(unpinned.map(({ page, line }) => `${page}:${line}`)).toEqual([]);
});

test("the manual spells the program kubun", () => {
  // The page on installation also shows how to run an npm dependency.
  const found = pages
    .filter((page) => page !== "docs/install.md" && !page.includes("/internals/"))
    .filter((page) =>
      /(?:bin\/|npx |bunx )kubun [a-z]/.test(
        readFileSync(join(import.meta.dirname, "../..", page), "utf8"),
      ),
    );
  expect(found).toEqual([]);
});

test("every command in the docs exists, and accepts its flags and values", async () => {
  const wrong: string[] = [];
  for (const block of pages.flatMap((page) => blocksOf(page))) {
    for (const words of callsOf(block.text)) {
      const call = `${block.page}:${block.line}: kubun ${words.join(" ")}`;
      const row = commandOf(words);
      if (!row) {
        wrong.push(`${call}: no such command`);
        continue;
      }
      const found = withConfigFlag(await row.load());
      // Replace shell variables with a value that numeric flags accept too.
      const argv = words
        .slice(row.name.split(" ").length)
        .map((word) => word.replaceAll(/\$(\w+|\{\w+\})/g, "1"));
      try {
        parseFlags(found, argv);
      } catch (error) {
        wrong.push(`${call}: ${(error as Error).message}`);
      }
    }
  }
  expect(wrong).toEqual([]);
});

test("every command in a sentence exists, and has only flags that it knows", async () => {
  const wrong: string[] = [];
  for (const page of pages)
    for (const words of proseCommandsOf(page).flatMap(callsOf)) {
      const row = commandOf(words);
      const found = row && withConfigFlag(await row.load());
      if (found?.forwardsArguments || /^([A-Z]|help$)/.test(words[0]!)) continue;
      const flags = words.flatMap((word) => /^--([\w-]+)/.exec(word)?.[1] ?? []);
      if (!found || flags.some((flag) => flag !== "help" && !found.flags[flag]))
        wrong.push(`${page}: kubun ${words.join(" ")}`);
    }
  expect(wrong).toEqual([]);
});
