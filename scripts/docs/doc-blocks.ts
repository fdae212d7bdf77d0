// The shell blocks of README.md and docs/. A comment before each block says how
// test/e2e/install/docs.test.ts runs it:
//   <!-- test: install -->            before all others; it installs the command kubun
//   <!-- test: cluster -->            on the cluster that the README starts
//   <!-- test: alone -->              on the page's own machine, without a cluster
//   <!-- test: alone, as root -->     the page's shell is root's, not that of a user with sudo
//   <!-- test: alone, stays -->       its last command runs until it is stopped
//   <!-- test: alone, first: LINE --> after setup commands that a reader does not need
//   <!-- test: alone, then: LINE -->  before commands that check what the page claims
//   <!-- test: tour -->               in test/e2e/components/tour.test.ts, with a terminal for each component
//   <!-- test: on each host -->       in test/e2e/components/three-hosts.test.ts, or "on host-1"
//   <!-- no test: REASON -->
// A text block directly below a shell block is its output, and is compared with what it prints.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

export interface Block {
  readonly page: string;
  /** The line number of the block's first line. */
  readonly line: number;
  readonly text: string;
  readonly test?: "install" | "cluster" | "alone" | "tour" | "hosts";
  /** Of the three hosts, the only one that runs it. */
  readonly host?: string;
  readonly asRoot?: true;
  /** The output that the page shows. */
  readonly shown?: string;
  /** Its last command runs until it is stopped. */
  readonly stays?: true;
  /** Setup commands that the page does not show. */
  readonly first?: string;
  /** Commands after it that check its result. */
  readonly check?: string;
  /** Why no test runs it. */
  readonly untested?: string;
}

export const pages = [
  "README.md",
  ...readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .sort()
    .map((name) => `docs/${name}`),
].filter((name) => name.endsWith(".md"));

/** Parses the comment before a block. */
function markOf(
  comment = "",
): Pick<Block, "test" | "host" | "asRoot" | "stays" | "first" | "check" | "untested"> {
  const [, untested] = /^no test: (.+)$/.exec(comment) ?? [];
  if (untested) return { untested };
  if (comment === "test: on each host") return { test: "hosts" };
  const [, host] = /^test: on (host-\d)$/.exec(comment) ?? [];
  if (host) return { test: "hosts", host };
  const [, where, asRoot, stays, first, check] =
    /^test: (install|cluster|alone|tour)(, as root)?(, stays)?(?:, first: (.+?))?(?:, then: (.+))?$/.exec(
      comment,
    ) ?? [];
  if (!where) return {};
  return {
    test: where as NonNullable<Block["test"]>,
    ...(asRoot ? { asRoot: true } : {}),
    ...(stays ? { stays: true } : {}),
    ...(first ? { first } : {}),
    ...(check ? { check } : {}),
  };
}

export const blocksOf = (
  page: string,
  markdown = readFileSync(join(root, page), "utf8"),
): Block[] =>
  [
    ...markdown.matchAll(
      /(?:<!-- ((?:no )?test: .*) -->\n)?^```sh\n([\s\S]*?)^```$(?:\n\n```text\n([\s\S]*?)^```$)?/gm,
    ),
  ].map((match) => ({
    page,
    line: markdown.slice(0, match.index + match[0].indexOf("```sh\n")).split("\n").length + 1,
    text: match[2]!,
    ...(match[3] ? { shown: match[3] } : {}),
    ...markOf(match[1]),
  }));

/** The README's step after which `kubun` and `sudo kubun` work. */
export const installBlock: Block = blocksOf("README.md").find(({ test }) => test === "install")!;

/**
 * `…` stands for any text. A word with a digit, such as an age or an ID, stands for any word,
 * unless it ends in a version.
 */
function patternOf(line: string): RegExp {
  const varies = (word: string): boolean =>
    /\d/.test(word) && !/(?<![\d.])\d+\.\d+\.\d+\.?$/.test(word);
  const words = line.trim().split(/\s+/);
  const patterns = words.map((word) =>
    varies(word) ? "\\S+" : RegExp.escape(word).replaceAll("…", ".*"),
  );
  return new RegExp(`^\\s*${patterns.join("\\s+")}\\s*$`);
}

/** Returns the first line of `shown` that `printed` does not have after the lines before it. */
export function firstLineNotPrinted(shown: string, printed: string): string | undefined {
  let rest = printed.split("\n");
  for (const line of shown.split("\n").filter((line) => line.trim())) {
    if (line === "…") continue;
    const pattern = patternOf(line);
    const at = rest.findIndex((candidate) => pattern.test(candidate));
    if (at < 0) return line;
    rest = rest.slice(at + 1);
  }
  return undefined;
}

/** Returns the arguments of each kubun command in a shell script. Variables are not expanded. */
export function callsOf(text: string): string[][] {
  const found: string[][] = [];
  // Join continued lines, and drop here-documents.
  const lines = text
    .replaceAll("\\\n", " ")
    .replaceAll(/<<-?\s*(['"]?)(\w+)\1(.*)\n[\s\S]*?\n\2\n/g, "$3\n");
  for (const line of lines.split("\n")) {
    for (const part of line.replace(/(^|\s)#.*$/, "").split(/[;|]|&&|\$\(|\)$|\s&(?:\s|$)/)) {
      const call =
        /^\s*(?:sudo +)?(?:\w+=\S* +)*(?:npx +)?kubun +(.*)$/.exec(part)?.[1] ??
        /^\s*npm run kubun -- +(.*)$/.exec(part)?.[1];
      const up = /^\s*(?:sudo +)?npm run up(?: --)?(.*)$/.exec(part)?.[1];
      const words = call ?? (up === undefined ? undefined : `up${up}`);
      if (words)
        found.push(
          (words.replace(/\s\d?[<>].*$/, "").match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? []).map(
            (word) => word.replaceAll(/["']/g, ""),
          ),
        );
    }
  }
  return found;
}

/** The kubun commands with arguments that a page gives in its sentences and tables. */
export function proseCommandsOf(page: string): string[] {
  const prose = readFileSync(join(root, page), "utf8").replace(/```.*?```|<!--.*?-->/gs, "");
  return Array.from(prose.matchAll(/`([^`\n]+)`/g), (match) => match[1]!).filter((text) =>
    /^(sudo )?kubun \S+ /.test(text),
  );
}
