// Reads a Git revision, without touching the working tree or the index.

import { createHash } from "node:crypto";
import { cpSync, existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import type { RunOptions } from "../../platform/process.ts";
import { InputError } from "../model/manifest.ts";
import type { Workspace } from "./workspace.ts";

interface Entry {
  readonly mode: string;
  readonly hash: string;
  /** Where the working tree would have it. */
  readonly path: string;
}

const LINK_MODE = "120000";
const SUBMODULE_MODE = "160000";
const MAX_LFS_POINTER_BYTES = 1024;

const settings = [
  "core.splitIndex=false",
  "core.fsmonitor=false",
  "core.sparseCheckout=false",
  "core.hooksPath=/dev/null",
  // A commit can have a directory that looks like a repository, whose configuration names programs.
  "safe.bareRepository=explicit",
].flatMap((setting) => ["-c", setting]);

/** The SHA-256 of the file for which a Git LFS pointer stands. */
function lfsHashOf(path: string): string | undefined {
  if (statSync(path).size > MAX_LFS_POINTER_BYTES) return undefined;
  return /^version https:\/\/git-lfs\S*\s+oid sha256:(\w+)/.exec(readFileSync(path, "latin1"))?.[1];
}

const hashOf = (path: string): string | false =>
  existsSync(path) && createHash("sha256").update(readFileSync(path)).digest("hex");

/** Its methods take and return paths of the working tree, which must be absolute and real. */
export class Revision {
  readonly root: string;
  readonly #commit: string;
  readonly #workspace: Workspace;
  /** The directory of the copy. */
  readonly #tree: string;
  readonly #index: string;
  readonly #copied = new Set<Entry>();
  #entries: readonly Entry[] = [];
  #lastCopy: Promise<unknown> = Promise.resolve();

  private constructor(root: string, commit: string, workspace: Workspace, tree: string) {
    this.root = root;
    this.#commit = commit;
    this.#workspace = workspace;
    this.#tree = tree;
    this.#index = join(workspace.newDirectory(), "index");
  }

  /**
   * @param path a file or a directory of the repository
   * @param at "merge-base" goes back to where HEAD left the revision, if the clone has that commit
   */
  static async open(
    name: string,
    path: string,
    workspace: Workspace,
    at: "tip" | "merge-base",
  ): Promise<Revision> {
    const fail = (why: string): never => {
      throw new InputError(`the base ${name} is neither a path nor a Git revision: ${why}`);
    };
    if (!workspace.which("git")) fail("git is not installed");
    const cwd = statSync(path).isDirectory() ? path : dirname(path);
    const top = await workspace.run(["git", ...settings, "rev-parse", "--show-toplevel"], { cwd });
    if (top.code !== 0) fail(top.stderr.trim().replace(/^fatal: /, ""));
    const ask = async (...args: string[]): Promise<string> =>
      (await workspace.run(["git", ...args], { cwd })).stdout.trim();
    const find = (revision: string) =>
      ask("rev-parse", "--verify", "--end-of-options", `${revision}^{}`);
    const tip = (await find(name)) || (await find(`origin/${name}`));
    if (!tip)
      fail(
        (await ask("rev-parse", "--is-shallow-repository")) === "true"
          ? "this clone is shallow, so fetch it first, as with `fetch-depth: 0`"
          : "no branch, tag or commit has that name",
      );
    const commit = (at === "merge-base" && (await ask("merge-base", tip, "HEAD"))) || tip;
    return new Revision(
      realpathSync(top.stdout.trimEnd()),
      commit,
      workspace,
      realpathSync(workspace.newDirectory()),
    ).#load();
  }

  /** Returns the fields of the output of `-z`. */
  async #git(args: readonly string[], options: RunOptions = {}): Promise<string[]> {
    const { code, stdout, stderr } = await this.#workspace.run(
      ["git", ...settings, "--literal-pathspecs", ...args],
      { cwd: this.root, ...options },
    );
    if (code !== 0) throw new InputError(`git ${args[0]}: ${stderr.trim()}`);
    return stdout.split("\0").filter(Boolean);
  }

  async #load(): Promise<this> {
    const env = { GIT_INDEX_FILE: this.#index };
    await this.#git(["read-tree", this.#commit], { env });
    this.#entries = (await this.#git(["ls-files", "--stage", "-z"], { env })).map((line) => {
      const [, mode = "", hash = "", path = ""] = /^(\d+) (\w+) \d\t(.*)/s.exec(line)!;
      return { mode, hash, path: join(this.root, path) };
    });
    return this;
  }

  get files(): string[] {
    return this.#entries.map(({ path }) => path);
  }

  /** `git diff` refreshes the index, so it gets a copy. */
  async #diff(...flags: string[]): Promise<string[]> {
    const [given = ""] = await this.#git(["rev-parse", "--git-path", "index"]);
    const env = { GIT_INDEX_FILE: join(this.#workspace.newDirectory(), "index") };
    cpSync(resolve(this.root, given.trimEnd()), env.GIT_INDEX_FILE, { preserveTimestamps: true });
    return this.#git(["diff", "-z", ...flags, this.#commit, "--"], { env });
  }

  /** The files in which the working tree differs, including new ones. */
  async changedFiles(): Promise<string[]> {
    const untracked = await this.#git(["ls-files", "-z", "--others", "--exclude-standard"]);
    const changed = await this.#diff("--name-only", "--no-renames");
    return [...changed, ...untracked].map((file) => resolve(this.root, file));
  }

  async ignoredFiles(path: string): Promise<string[]> {
    const files = await this.#git([
      "ls-files",
      "-z",
      "--others",
      "--ignored",
      "--exclude-standard",
      "--",
      path,
    ]);
    return files.map((file) => join(this.root, file));
  }

  /** Where a file or a directory was, by the renames that Git detects. */
  async formerPath(path: string): Promise<string | undefined> {
    const fields = await this.#diff("--name-status", "--find-renames", "--diff-filter=R");
    const origins: string[] = [];
    for (let i = 0; i < fields.length; i += 3) {
      const from = join(this.root, fields[i + 1]!);
      const to = join(this.root, fields[i + 2]!);
      const rest = to.slice(path.length);
      if (isWithin(to, path) && from.endsWith(rest))
        origins.push(from.slice(0, from.length - rest.length));
    }
    return [...Map.groupBy(origins, String).values()].sort((a, b) => b.length - a.length)[0]?.[0];
  }

  pathOfCopy(path: string): string {
    return join(this.#tree, relative(this.root, path));
  }

  pathOfOriginal(copy: string): string {
    return join(this.root, relative(this.#tree, copy));
  }

  async #checkOut(entries: readonly Entry[], skipsLfs: boolean): Promise<void> {
    if (entries.length === 0) return;
    await this.#git(["checkout-index", "--force", `--prefix=${this.#tree}/`, "-z", "--stdin"], {
      input: entries.map(({ path }) => `${relative(this.root, path)}\0`).join(""),
      env: { GIT_INDEX_FILE: this.#index, GIT_LFS_SKIP_SMUDGE: skipsLfs ? "1" : "0" },
    });
  }

  async #copyFiles(entries: readonly Entry[]): Promise<void> {
    const files = entries.filter(
      (entry) => entry.mode !== SUBMODULE_MODE && !this.#copied.has(entry),
    );
    await this.#checkOut(files, true);
    for (const entry of files) this.#copied.add(entry);
  }

  async #replaceLfsPointer(entry: Entry): Promise<void> {
    const copy = this.pathOfCopy(entry.path);
    const hash = lfsHashOf(copy);
    if (!hash) return;
    if (hashOf(entry.path) === hash) cpSync(entry.path, copy);
    else await this.#checkOut([entry], false);
    if (lfsHashOf(copy))
      throw new InputError(
        `${relative(this.root, entry.path)} is in Git LFS, which needs \`git lfs install\``,
      );
  }

  async #copySubmodule(entry: Entry): Promise<void> {
    const { path, hash } = entry;
    if (this.#copied.has(entry)) return;
    const hasCommit =
      existsSync(join(path, ".git")) &&
      (await this.#workspace.run(["git", "cat-file", "-e", hash], { cwd: path })).code === 0;
    if (!hasCommit)
      throw new InputError(
        `the submodule ${relative(this.root, path)} lacks the commit ${hash}, which needs \`git fetch\` there`,
      );
    const submodule = await new Revision(
      path,
      hash,
      this.#workspace,
      this.pathOfCopy(path),
    ).#load();
    await submodule.copy(path);
    this.#copied.add(entry);
  }

  async #copy(path: string): Promise<string | undefined> {
    if (!isWithin(path, this.root)) return undefined;
    const entries = this.#entries.filter(
      (entry) => isWithin(entry.path, path) || isWithin(path, entry.path),
    );
    // A link can lead anywhere.
    await this.#copyFiles(entries.some(({ mode }) => mode === LINK_MODE) ? this.#entries : entries);
    for (const entry of entries) {
      if (entry.mode === SUBMODULE_MODE) await this.#copySubmodule(entry);
      // Pictures and other large files do not affect a release.
      else if (entry.mode !== LINK_MODE && /\.(tgz|gz|ya?ml|json|tpl)$/i.test(entry.path))
        await this.#replaceLfsPointer(entry);
    }
    return existsSync(this.pathOfCopy(path)) ? this.pathOfCopy(path) : undefined;
  }

  /** Copies a path, and returns the copy's, unless the revision lacks it. */
  copy(path: string): Promise<string | undefined> {
    // Cases that run side by side share files.
    const copying = Promise.allSettled([this.#lastCopy]).then(() => this.#copy(path));
    this.#lastCopy = copying;
    return copying;
  }
}
