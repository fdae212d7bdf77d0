// Patterns of file names as Dockerfiles have them (Go's path/filepath.Match), and
// .dockerignore with "**" besides (docs.docker.com/build/concepts/context).
import { existsSync } from "node:fs";
import { posix } from "node:path";
import { readTextFile } from "../../platform/text-file.ts";

const quote = (text: string) => text.replace(/[\\^$.*+?()[\]{}|/-]/g, "\\$&");

/** Compiles a pattern to an anchored RegExp; `deep` enables "**". @throws Error for an unterminated character class. */
export function matcher(pattern: string, deep = false): RegExp {
  let source = "";
  for (let i = 0; i < pattern.length; i++) {
    const rest = pattern.slice(i);
    const [doubled] = deep ? (/^\*\*+\/?/.exec(rest) ?? []) : [];
    if (doubled !== undefined) {
      source += doubled.endsWith("/") ? "(?:.*/)?" : ".*";
      i += doubled.length - 1;
    } else if (rest[0] === "*") source += "[^/]*";
    else if (rest[0] === "?") source += "[^/]";
    else if (rest[0] === "\\" && rest.length > 1) source += quote(pattern[++i]!);
    else if (rest[0] === "[") {
      const [whole, not, members] = /^\[(\^?)((?:\\.|[^\]\\])+)\]/.exec(rest) ?? [];
      if (whole === undefined) throw new Error(`${JSON.stringify(pattern)}: syntax error in pattern`);
      source += `[${not}${not ? "/" : ""}${members!.replace(/[[^]/g, "\\$&")}]`;
      i += whole.length - 1;
    } else source += quote(rest[0]!);
  }
  return new RegExp(`^${source}$`, "su");
}

export const hasWildcard = (pattern: string): boolean => /[*?[]/.test(pattern.replace(/\\./g, ""));

/** The pattern for a path. "?" stands for the characters that a line cannot hold, or that Docker does not escape. */
export const literal = (path: string): string => path.replace(/[\\*?[\]!#]/g, "\\$&").replace(/^\s|\s$|[\p{Cc}\ufffd^]/gu, "?");

export interface Ignore {
  /** Whether a path of the directory is left out. */
  (path: string): boolean;
  /** Whether something in a directory that is left out may be kept. */
  mayKeepBelow(directory: string): boolean;
}

/** Compiles ignore rules. The last rule that matches a path or one of its parents wins. */
export function ignoring(lines: readonly string[]): Ignore {
  const rules = lines
    .filter((line) => !line.startsWith("#") && line.trim() !== "")
    .map((line) => {
      const keeps = line.trim().startsWith("!");
      const pattern = posix
        .normalize(
          `/${line
            .trim()
            .slice(keeps ? 1 : 0)
            .trim()}`,
        )
        .replace(/^\/|\/$/g, "");
      return { keeps, pattern: matcher(pattern, true), start: pattern.replace(/[\\*?[].*/s, "") };
    });
  const ignores = (path: string) => {
    const prefixes = path.split("/").map((_, i, parts) => parts.slice(0, i + 1).join("/"));
    const last = rules.findLast(({ pattern }) => prefixes.some((p) => pattern.test(p)));
    return last !== undefined && !last.keeps;
  };
  const mayKeepBelow = (directory: string): boolean =>
    rules
      .slice(rules.findLastIndex(({ keeps, pattern }) => !keeps && pattern.test(directory)) + 1)
      .some(({ keeps, start }) => keeps && (directory.startsWith(start) || start.startsWith(`${directory}/`)));
  return Object.assign(ignores, { mayKeepBelow });
}

/** The text of a Dockerfile or a .dockerignore. @throws Error that names the file */
export function readBuildFile(file: string): string {
  try {
    return readTextFile(file);
  } catch (error) {
    throw new Error(`${file}: ${(error as Error).message}`, { cause: error });
  }
}

/** The lines of Docker's and Podman's ignore files: those of the Dockerfile if it has any, or else the directory's. */
export function ignoreLines(dir: string, dockerfile: string | undefined): string[] {
  const filesAt = (stem: string): string[] => [`${stem}.dockerignore`, `${stem}.containerignore`].filter((path) => existsSync(path));
  const own = dockerfile === undefined ? [] : filesAt(dockerfile);
  return (own.length > 0 ? own : filesAt(`${dir}/`)).flatMap((file) => readBuildFile(file).split("\n"));
}
