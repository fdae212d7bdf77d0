// Words that users would not search for, in messages, pages, comments and names.
// Each has a term in Kubernetes' own documentation.
import { type Literal, stringLiterals } from "./string-literals.ts";

/** Only words that are wrong in every context belong here. */
const glossary: readonly (readonly [avoid: RegExp, write: string])[] = [
  [/(?<!:)\b(?:sub)?folders?\b/gi, "directory"],
  [/\banew\b/gi, "again"],
  [/\bmend(?:s|ed|ing)?\b/gi, "fix"],
  [/\b(?:un)?heed(?:s|ed|ing)?\b/gi, "support"],
  [/\bprocessors?\b/gi, "CPU"],
  [/\bfurther nodes?\b/gi, "worker node"],
  [/\bseveral control planes\b/gi, "high availability"],
  [/\b\d+ of 100\b/g, "a percentile, such as p99"],
  [/\bsomebody\b/gi, "the actor's name"],
  [/\btells\b/gi, "shows, logs, reports or configures"],
  [/\bname servers?\b/gi, "DNS server"],
  [/\b(?:an|the|its) authority\b(?! section)|(?<!certificate )\bauthorities\b/gi, "CA"],
  [/\b(?:is|are|was|were) away\b/gi, "is down"],
  [/\bpatience\b/gi, "timeout"],
  [/\bfor ever\b/gi, "forever"],
];

export interface Finding {
  line: number;
  found: string;
  write: string;
}

const blank = (text: string): string => text.replace(/./g, " ");

/** Markdown without code and link targets, which quote identifiers and paths. Comments in code blocks stay. */
const proseOf = (markdown: string): string =>
  markdown
    .replace(/^ *```[\s\S]*?^ *```/gm, (block) => block.replace(/^.*?(?=(?:^| )(?:#|\/\/) |$)/gm, blank))
    .replace(/`[^`\n]*`|\]\([^)\n]*\)/g, blank);

/** A single lower-case word is a key or an identifier, not text. */
const isText = ({ text }: Literal): boolean => /\s|^[A-Z][a-z]+$/.test(text);

/** JSX text becomes strings when it is compiled; each is then looked up in the source for its position. */
function jsxLiterals(source: string): Literal[] {
  const compiled = new Bun.Transpiler({ loader: "tsx" }).transformSync(source);
  return stringLiterals(compiled).map(({ text }) => ({ text, offset: Math.max(0, source.indexOf(text.trim().slice(0, 20))) }));
}

function textsOf(file: string, source: string): Literal[] {
  if (file.endsWith(".md")) return [{ text: proseOf(source), offset: 0 }];
  return (file.endsWith(".tsx") ? jsxLiterals(source) : stringLiterals(source)).filter(isText);
}

/** Like `findWords`, for all of a source file: its name (line 0), comments, identifiers and strings. */
export function findWordsInCode(file: string, source: string): Finding[] {
  const text = `${file}\n${source}`.replace(/(?<=[a-z])(?=[A-Z])|_/g, " ");
  if (!glossary.some(([avoid]) => text.search(avoid) >= 0)) return [];
  return text
    .split("\n")
    .flatMap((words, line) =>
      words.includes("wording-ignore: ")
        ? []
        : glossary.flatMap(([avoid, write]) => (words.match(avoid) ?? []).map((found) => ({ line, found, write }))),
    );
}

/**
 * The glossary's words in a Markdown file's prose, or in a TypeScript file's strings. A line with the comment
 * "wording-ignore: REASON" is not checked.
 */
export function findWords(file: string, source: string): Finding[] {
  const present = glossary.filter(([avoid]) => source.search(avoid) >= 0);
  if (present.length === 0) return [];
  return textsOf(file, source)
    .flatMap(({ text, offset }) =>
      present.flatMap(([avoid, write]) =>
        [...text.matchAll(avoid)].map(({ 0: found, index }) => ({
          line: source.slice(0, offset + index).split("\n").length,
          found,
          write,
        })),
      ),
    )
    .filter(({ line }) => !source.split("\n")[line - 1]!.includes("wording-ignore: "))
    .sort((a, b) => a.line - b.line);
}
