// Checks the shipped sources and all Markdown against the glossary in wording.ts.
import { join, resolve } from "node:path";
import { findWords, findWordsInCode } from "./wording.ts";

const root = resolve(import.meta.dirname, "..");
const patterns = ["src/**/*.{ts,tsx}", "*.md", "{docs,examples}/**/*.md"];
const NOT_SHIPPED = /\.(test|cases)\.tsx?$|\/(testing|testdata|gen|sim|node_modules)(\/|\.ts$)/;
/** Markdown, and the directories whose comments and names still have these words. */
const ONLY_TEXT = /\.md$|^src\/runtime\/(build|images|containerd|targets)\//;
/** Terms of DNS, TLS and the installed completion scripts, which code may use and messages may not. */
const isProtocolTerm = (file: string, word: string) =>
  /^(authorities|name Servers?)$/.test(word) || (word === "folders" && file.startsWith("src/cmd/"));

let count = 0;
for (const file of patterns.flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(root)]).sort()) {
  if (NOT_SHIPPED.test(file)) continue;
  const source = await Bun.file(join(root, file)).text();
  const inText = findWords(file, source);
  const inCode = ONLY_TEXT.test(file) ? [] : findWordsInCode(file, source).filter((finding) => !isProtocolTerm(file, finding.found));
  for (const { line, found, write } of inText.length > 0 ? inText : inCode) {
    console.error(`${file}:${line}: instead of "${found}", write ${write}`);
    count++;
  }
}
if (count > 0) process.exit(1);
console.log("sources and pages use the glossary's terms");
