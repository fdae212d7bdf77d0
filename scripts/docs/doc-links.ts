// Relative links between Markdown files, and the anchors that GitHub gives to headings.
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const withoutFences = (markdown: string): string =>
  markdown.replaceAll(/^ *```.*\n[\s\S]*?^ *```$/gm, "");

export interface Link {
  /** Relative to the repository's root. */
  readonly file: string;
  readonly anchor: string | undefined;
}

/** The links and images of a page, except those to other sites. */
export function linksOf(page: string, markdown: string): Link[] {
  const prose = withoutFences(markdown).replaceAll(/`[^`\n]*`/g, "");
  return [...prose.matchAll(/\]\((?![a-z]+:)([^)#]*)(?:#([^)]*))?\)/g)].map(([, path, anchor]) => ({
    file: path ? join(dirname(page), path) : page,
    anchor,
  }));
}

/**
 * The pages of the manual that a message, a comment or a script names by their path from the
 * repository's root.
 */
export function mentionsOf(text: string): Link[] {
  return [...text.matchAll(/(?<!\w\/?)(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)].map(
    ([, file, anchor]) => ({ file: file!, anchor }),
  );
}

export function anchorsOf(markdown: string): string[] {
  return [...withoutFences(markdown).matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

/** Whether the link's file exists below `root`, and has its anchor. */
export function resolves(root: string, { file, anchor }: Link): boolean {
  const path = join(root, file);
  return (
    existsSync(path) &&
    (anchor === undefined || anchorsOf(readFileSync(path, "utf8")).includes(anchor))
  );
}
