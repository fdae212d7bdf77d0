// Copies files of a Git revision, without touching the working tree or the index.
import { realpathSync, statSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { InputError } from "../model/manifest.ts";
import type { Workspace } from "./workspace.ts";

export class Revision {
  readonly #workspace: Workspace;
  readonly #root: string;
  readonly #directory: string;

  private constructor(workspace: Workspace, root: string) {
    this.#workspace = workspace;
    this.#root = root;
    this.#directory = workspace.newDirectory();
  }

  /** @param path a file or a directory of the repository */
  static async open(name: string, path: string, workspace: Workspace): Promise<Revision> {
    const fail = (why: string): never => {
      throw new InputError(`the base ${name} is neither a path nor a Git revision: ${why}`);
    };
    if (!workspace.which("git")) fail("git is not installed");
    const cwd = statSync(path).isDirectory() ? path : dirname(path);
    const top = await workspace.run(["git", "rev-parse", "--show-toplevel"], { cwd });
    if (top.code !== 0) fail(top.stderr.trim().replace(/^fatal: /, ""));
    const revision = new Revision(workspace, top.stdout.trimEnd());
    const verify = ["git", "rev-parse", "--verify", "--end-of-options", `${name}^{tree}`];
    const tree = await workspace.run(verify, { cwd });
    if (tree.code !== 0) fail("in a shallow clone, fetch it first");
    await revision.#git(["read-tree", tree.stdout.trim()]);
    return revision;
  }

  async #git(args: readonly string[], input?: string): Promise<string> {
    const settings = [
      "core.splitIndex=false",
      "core.fsmonitor=false",
      "core.sparseCheckout=false",
      "core.hooksPath=/dev/null",
    ];
    const { code, stdout, stderr } = await this.#workspace.run(
      ["git", ...settings.flatMap((setting) => ["-c", setting]), "--literal-pathspecs", ...args],
      {
        cwd: this.#root,
        input,
        env: { GIT_INDEX_FILE: join(this.#directory, "index"), GIT_LFS_SKIP_SMUDGE: "1" },
      },
    );
    if (code !== 0) throw new InputError(`git ${args[0]}: ${stderr.trim()}`);
    return stdout;
  }

  #inRepository(path: string): string | undefined {
    const inRoot = relative(this.#root, join(realpathSync(dirname(path)), basename(path)));
    return inRoot.split("/")[0] === ".." ? undefined : inRoot || ".";
  }

  /** Copies the whole tree, for input that can refer to any file. */
  async copyAll(): Promise<void> {
    await this.#git(["checkout-index", "--all", "--force", `--prefix=${this.#directory}/tree/`]);
  }

  /** Copies a path of the working tree, and returns the copy's, unless the revision lacks it. */
  async copy(path: string): Promise<string | undefined> {
    const inRoot = this.#inRepository(path);
    const entries = inRoot && (await this.#git(["ls-files", "--stage", "-z", "--", inRoot]));
    if (!entries) return undefined;
    const hasLinks = /(^|\0)120000 /.test(entries);
    const files = entries.replace(/(?<=^|\0)[^\t\0]*\t/g, "");
    const prefix = `--prefix=${this.#directory}/tree/`;
    if (hasLinks) await this.copyAll();
    else await this.#git(["checkout-index", "--force", prefix, "-z", "--stdin"], files);
    return join(this.#directory, "tree", inRoot);
  }
}
