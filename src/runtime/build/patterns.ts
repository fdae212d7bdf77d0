// Patterns of file names: those of COPY (Go's path/filepath.Match), and those of .dockerignore
// (github.com/moby/patternmatcher).
import { existsSync } from "node:fs";
import { posix } from "node:path";
import { readTextFile } from "../../platform/text-file.ts";

/**
 * Compiles a pattern to an anchored RegExp; `deep` enables "**". @throws Error for a character
 * class that is not valid.
 */
export function compilePattern(pattern: string, deep = false): RegExp {
  const invalid = () => new Error(`${JSON.stringify(pattern)}: syntax error in pattern`);
  const source = pattern.replace(
    /\*\*\/?|\\.|\[\^?(?:\\.|[^\]\\])+\]|./gsu,
    (token, at: number) => {
      if (token.startsWith("**") && !deep) return `[^/]*${token.slice(2)}`;
      // "**" stands for whole directories, except at the end and before a plain suffix, as in
      // "**.go".
      if (token.startsWith("**"))
        return at + token.length === pattern.length || /^\*\*[^/*?[\]\\][^*?[\]\\]*$/.test(pattern)
          ? ".*"
          : "(?:.*/)?";
      if (token === "*" || token === "?") return token === "*" ? "[^/]*" : "[^/]";
      if (token === "[" || token === "\\") throw invalid();
      if (token[0] === "[")
        return token.replace(
          /\\(.)/gsu,
          (_, escaped: string) => `\\u{${escaped.codePointAt(0)!.toString(16)}}`,
        );
      return RegExp.escape(token.replace(/^\\/, ""));
    },
  );
  try {
    return new RegExp(`^${source}$`, "su");
  } catch {
    throw invalid();
  }
}

export const hasWildcard = (pattern: string): boolean => /[*?[]/.test(pattern.replace(/\\./g, ""));

/**
 * Escapes a path as an exact .dockerignore pattern. Undefined if it has characters that some Docker
 * versions cannot match literally.
 */
export const escapeIgnorePattern = (path: string): string | undefined =>
  /^\s|\s$|[\p{Cc}\ufffd\ufeff\\^+(){}|$]/u.test(path)
    ? undefined
    : path.replace(/[*?[\]!#]/g, "\\$&");

interface Rule {
  /** Whether the rule is an exception, which begins with "!". */
  isException: boolean;
  pattern: RegExp;
  /** The text before its first wildcard. */
  literalPrefix: string;
}

/**
 * The result of the ignore rules for one path. As in Docker, it is derived from the result for the
 * parent directory.
 */
export class IgnoreMatcher {
  readonly isIgnored: boolean = false;
  readonly #rules: readonly Rule[];
  readonly #path: string;
  /** For each rule, whether it applied to the path or to a parent. */
  readonly #applied: boolean[] = [];
  /** The index of the last rule that matches the path or a parent, whether or not it applied. */
  readonly #lastMatch: number = -1;

  private constructor(rules: readonly Rule[], path: string, parent?: IgnoreMatcher) {
    this.#rules = rules;
    this.#path = path;
    if (parent === undefined) return;
    for (const [i, { isException, pattern }] of rules.entries()) {
      const matches = pattern.test(path);
      if (matches || i === parent.#lastMatch) this.#lastMatch = i;
      // Docker does not try a rule that would change nothing, so an exception for a directory that
      // is not ignored has no effect.
      this.#applied[i] = parent.#applied[i] || (isException === this.isIgnored && matches);
      if (this.#applied[i]) this.isIgnored = !isException;
    }
    // Docker checks every rule again when it reads a file, and withholds the content if the last
    // match excludes it.
    if (rules[this.#lastMatch]?.isException === false) this.isIgnored = true;
  }

  /**
   * Returns the result for the root of the context.
   * @throws Error for a line that is not valid
   */
  static of(lines: readonly string[]): IgnoreMatcher {
    const rules = lines
      .filter((line) => !line.startsWith("#") && line.trim() !== "")
      .map((line): Rule => {
        const [, mark, written] = /^(!?)\s*(.*)$/s.exec(line.trim())!;
        if (written === "") throw new Error('illegal exclusion pattern: "!"');
        const pattern = posix.normalize(written!).replace(/^\/|\/$/g, "");
        return {
          isException: mark === "!",
          pattern: compilePattern(pattern, true),
          literalPrefix: pattern.replace(/[\\*?[].*/s, ""),
        };
      });
    return new IgnoreMatcher(rules, "");
  }

  child(name: string): IgnoreMatcher {
    return new IgnoreMatcher(this.#rules, this.#path === "" ? name : `${this.#path}/${name}`, this);
  }

  /** Whether the last rule that matches this path or a parent is an exception. */
  get isIncluded(): boolean {
    return this.#rules[this.#lastMatch]?.isException === true;
  }

  /** Whether an exception that comes after the rules which have applied may match a path below. */
  get mayIncludeBelow(): boolean {
    return this.#rules
      .slice(this.#applied.lastIndexOf(true) + 1)
      .some(
        ({ isException, literalPrefix }) =>
          isException &&
          (this.#path.startsWith(literalPrefix) || literalPrefix.startsWith(`${this.#path}/`)),
      );
  }

  /** Whether this path and everything below it are certain to be ignored. */
  get ignoresAll(): boolean {
    return this.isIgnored && !this.mayIncludeBelow;
  }
}

/** The patterns of the "!" rules, with a leading slash. */
export const exceptionsOf = (lines: readonly string[]): string[] =>
  lines
    .flatMap((line) => /^\s*!\s*(.*\S)/.exec(line)?.[1] ?? [])
    .map((path) => posix.normalize(`/${path}`).replace(/\/$/, ""));

/** The text of a Dockerfile or a .dockerignore. @throws Error that names the file */
export function readBuildFile(file: string): string {
  try {
    return readTextFile(file);
  } catch (error) {
    throw new Error(`${file}: ${(error as Error).message}`, { cause: error });
  }
}

/**
 * Reads .dockerignore and .containerignore in `dir`. Per-Dockerfile files, such as
 * Dockerfile.dockerignore, replace them.
 */
export function ignoreLines(dir: string, dockerfile: string | undefined): string[] {
  const filesAt = (stem: string): string[] =>
    [`${stem}.dockerignore`, `${stem}.containerignore`].filter((path) => existsSync(path));
  const own = dockerfile === undefined ? [] : filesAt(dockerfile);
  return (own.length > 0 ? own : filesAt(`${dir}/`)).flatMap((file) =>
    readBuildFile(file).split("\n"),
  );
}
