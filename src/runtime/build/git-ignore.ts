// What Git ignores (gitignore(5)). It reads Git's files, because the directory may be in no
// repository, and Git refuses one of another user, as under sudo. Paths are absolute.
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { compilePattern, readBuildFile } from "./patterns.ts";

interface Rule {
  /** The directory of the rule's file, with a final slash. */
  base: string;
  pattern: RegExp;
  isException: boolean;
  needsDirectory: boolean;
}

const isFile = (path: string): boolean =>
  existsSync(path) && statSync(path, { throwIfNoEntry: false })?.isFile() === true;

function ruleOf(line: string, directory: string): Rule[] {
  const [, mark, glob, slash] = /^(!?)(.*?)(\/?)(?<!\\) *$/.exec(line) ?? [];
  if (!glob || line.startsWith("#")) return [];
  const anchored = glob.includes("/") ? glob.replace(/^\//, "") : `**/${glob}`;
  try {
    const pattern = compilePattern(anchored.replaceAll("[!", "[^"), true);
    const base = join(directory, "/");
    return [{ base, pattern, isException: mark === "!", needsDirectory: slash === "/" }];
  } catch {
    // For Git, an invalid pattern matches nothing.
    return [];
  }
}

const rulesIn = (file: string, directory: string): Rule[] =>
  isFile(file)
    ? readBuildFile(file)
        .split(/\r?\n/)
        .flatMap((line) => ruleOf(line, directory))
    : [];

interface Repository {
  dir: string;
  index: Buffer;
}

/** The rules for the entries of one directory. */
export class GitIgnore {
  static readonly none: GitIgnore = new GitIgnore([]);
  readonly #rules: readonly Rule[];
  readonly #repository: Repository | undefined;

  private constructor(rules: readonly Rule[], repository?: Repository) {
    this.#rules = rules;
    this.#repository = repository;
  }

  /** Includes the rules of the repository above, unless those ignore the directory itself. */
  static at(dir: string): GitIgnore {
    if (existsSync(join(dir, ".git"))) {
      const file = join(dir, ".git/index");
      const index = isFile(file) ? readFileSync(file) : Buffer.alloc(0);
      return new GitIgnore(rulesIn(join(dir, ".git/info/exclude"), dir), { dir, index }).enter(dir);
    }
    const above = dir === "/" ? GitIgnore.none : GitIgnore.at(dirname(dir));
    return (above.#repository && !above.matches(dir, true) ? above : GitIgnore.none).enter(dir);
  }

  enter(directory: string): GitIgnore {
    const own = rulesIn(join(directory, ".gitignore"), directory);
    return own.length > 0 ? new GitIgnore([...this.#rules, ...own], this.#repository) : this;
  }

  /** Whether the rules exclude this entry, and with it everything below. */
  matches(path: string, isDirectory: boolean): boolean {
    const rule = this.#rules.findLast(
      ({ base, pattern, needsDirectory }) =>
        (isDirectory || !needsDirectory) && pattern.test(path.slice(base.length)),
    );
    return rule?.isException === false;
  }

  /** Whether a file was added in spite of the rules, or a directory may have such a file. */
  isTracked(path: string, isDirectory: boolean): boolean {
    if (!this.#repository) return false;
    const { dir, index } = this.#repository;
    const name = Buffer.from(relative(dir, path));
    if (isDirectory) return index.includes(`${name}/`);
    // An entry of the index has the length of its path in front (gitformat-index(5)).
    return index.includes(Buffer.of(name.length >> 8, name.length, ...name, 0));
  }
}
