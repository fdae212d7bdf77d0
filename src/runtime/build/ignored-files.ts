// Decides which of the files that Git ignores an application needs all the same: its dependencies
// and its build's output. The others are often local settings, passwords or data.
import { closeSync, existsSync, openSync, readdirSync, readSync } from "node:fs";
import { basename, join } from "node:path";
import { GitIgnore } from "./git-ignore.ts";

/** Nothing in these directories is left out for being ignored. */
const OUTPUT =
  /^(node_modules|vendor|\.?venv|dist|build|out|target|generated|\.(next|nuxt|output|svelte-kit|react-router|vinxi))$/;
/** These have sources in other projects, so they are output only if they are ignored as a whole. */
const OUTPUT_IF_IGNORED = /^(lib|bin|gen|public|static)$/;
const COMPILED_SCRIPT = /\.([cm]?)js(\.map)?$/;
const ELF_MAGIC = Buffer.from("\x7fELF");

/** The first bytes of a file. */
export function headOf(file: string | Buffer, length: number): Buffer {
  const head = Buffer.alloc(length);
  const fd = openSync(file, "r");
  try {
    readSync(fd, head);
  } finally {
    closeSync(fd);
  }
  return head;
}

function isCompiled(file: string): boolean {
  if (!COMPILED_SCRIPT.test(file))
    return existsSync(file) && headOf(file, ELF_MAGIC.length).equals(ELF_MAGIC);
  return ["$1ts", "tsx"].some((type) => existsSync(file.replace(COMPILED_SCRIPT, `.${type}`)));
}

export type EntryType = "directory" | "file" | "other";

/** The state of a walk at one directory. */
export class IgnoredFiles {
  /** Undefined in output and dependencies. */
  readonly #git: GitIgnore | undefined;
  readonly #entryPoints: readonly string[];
  readonly #isInIgnored: boolean;

  private constructor(
    git: GitIgnore | undefined,
    entryPoints: readonly string[],
    isInIgnored = false,
  ) {
    this.#git = git;
    this.#entryPoints = entryPoints;
    this.#isInIgnored = isInIgnored;
  }

  /** @param entryPoints the absolute paths of the programs that the project runs */
  static at(dir: string, entryPoints: readonly string[]): IgnoredFiles {
    return new IgnoredFiles(GitIgnore.at(dir), entryPoints);
  }

  /** For the copy of a local package in node_modules, to which only its own rules apply. */
  static inPackage(dir: string): IgnoredFiles {
    return new IgnoredFiles(GitIgnore.none.enter(dir), []);
  }

  /** Returns undefined for what Git does not ignore, and for the content of output. */
  classify(path: string, type: EntryType): "local" | "output" | undefined {
    const isDirectory = type === "directory";
    // Git's rules do not apply inside this directory either, so it has to be named.
    if (isDirectory && OUTPUT.test(basename(path)) && this.#ignoresContent(path)) return "output";
    if (!this.#isIgnored(path, isDirectory) || this.#git!.isTracked(path, isDirectory))
      return undefined;
    return this.#isOutput(path) || (type === "file" && isCompiled(path)) ? "output" : "local";
  }

  enter(directory: string): IgnoredFiles {
    if (!this.#git) return this;
    const isIgnored = this.#isIgnored(directory, true);
    const isOutput = isIgnored ? this.#isOutput(directory) : OUTPUT.test(basename(directory));
    return new IgnoredFiles(
      isOutput ? undefined : this.#git.enter(directory),
      this.#entryPoints,
      isIgnored,
    );
  }

  #isIgnored(path: string, isDirectory: boolean): boolean {
    return this.#git !== undefined && (this.#isInIgnored || this.#git.matches(path, isDirectory));
  }

  #ignoresContent(directory: string): boolean {
    const git = this.#git?.enter(directory);
    if (!git) return false;
    return readdirSync(directory, { withFileTypes: true }).some((entry) =>
      git.matches(join(directory, entry.name), entry.isDirectory()),
    );
  }

  #isOutput(ignored: string): boolean {
    return (
      [OUTPUT, OUTPUT_IF_IGNORED].some((names) => names.test(basename(ignored))) ||
      this.#entryPoints.some((file) => `${file}/`.startsWith(`${ignored}/`))
    );
  }
}
