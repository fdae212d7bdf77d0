// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are source code
import { expect, test } from "bun:test";
import { findWords, findWordsInCode } from "./wording.ts";

const rows: [what: string, file: string, source: string, found: string[]][] = [
  ["a log message", "a.ts", 'const a = 1;\nlog.warn("Reading the folder anew");', ["2 folder", "2 anew"]],
  [
    "a template, but not its expressions",
    "a.ts",
    "fail(`${folder} and\n${f({ a: `a further node` })} tells`);",
    ["2 tells", "2 further node"],
  ],
  ["no comment, identifier or key", "a.ts", '// It tells "a folder".\n/* "a folder" */ const folder = { kind: "folder" };', []],
  ["a string after a regular expression with a quote", "a.ts", 'if (/["\'`]/.test(a)) fail("somebody else");', ["1 somebody"]],
  ["a string between two divisions", "a.ts", 'f(a / 2, "99 of 100", b / 2);', ["1 99 of 100"]],
  ["no word that only contains one", "a.ts", 'f("amend the preprocessor of the certificate authority");', []],
  ["nothing on a line that says why it has to stay", "a.ts", 'f("name servers"); // wording-ignore: in JSON', []],
  ["JSX text and labels", "a.tsx", 'const a = <p title="Processors">\n  It\'s in the folder {folder}\n</p>;', ["1 Processors", "2 folder"]],
  ["prose, but no code span or link target", "a.md", "# A\n\nThe `folder` [page](name-folder.md) mends it.", ["3 mends"]],
  ["only the comments of a code block", "a.md", "```sh\nls folder # it tells\n# anew\n```\nfolder", ["2 tells", "3 anew", "5 folder"]],
];

test("in code, finds words in the file's name, comments and identifiers", () => {
  const source = "// It tells.\nconst cdiFolders = MAX_PATIENCE;\nconst amended = 1;\nf(folder); // wording-ignore: stored";
  expect(findWordsInCode("layer-folders.ts", source).map((f) => `${f.line} ${f.found}`)).toEqual([
    "0 folders",
    "1 tells",
    "2 Folders",
    "2 PATIENCE",
  ]);
});

test.each(rows)("finds %s", (_, file, source, found) => {
  expect(findWords(file, source).map((f) => `${f.line} ${f.found}`)).toEqual(found);
});
