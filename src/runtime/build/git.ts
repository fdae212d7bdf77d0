// Asks Git which files it ignores. A repository's configuration can name programs, so Git runs as
// the directory's owner, and with those programs turned off.
import { existsSync, lstatSync, statSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { homeOf } from "../../platform/accounts.ts";
import { run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";

const NO_PROGRAMS = ["-c", "core.fsmonitor=", "-c", "core.hooksPath=/dev/null"];
const IGNORED = ["--others", "--ignored", "--exclude-standard", "--directory"];
/** Others, such as the GIT_DIR of a hook that runs kubun, would select another repository. */
const PASSED_VARIABLE = /^(PATH|HOME|XDG_CONFIG_HOME|SUDO_UID|GIT_CONFIG_\w+)$/;
/** Git only warns about this, and goes on without the file's rules. */
const UNREADABLE_RULES = /unable to access '.*(\.gitignore|info\/exclude)'/;

/** The top directory of the work tree that has `dir`, if any. */
export function workTreeOf(dir: string): string | undefined {
  if (lstatSync(join(dir, ".git"), { throwIfNoEntry: false })) return dir;
  return dir === "/" ? undefined : workTreeOf(dirname(dir));
}

/** The command prefix and the environment with which root acts as a directory's owner. */
function asOwnerOf(dir: string): { prefix: string[]; env: NodeJS.ProcessEnv } {
  const { uid, gid } = statSync(dir);
  if (process.getuid?.() !== 0 || uid === 0) {
    const passed = Object.entries(process.env).filter(([name]) => PASSED_VARIABLE.test(name));
    return { prefix: [], env: Object.fromEntries(passed) };
  }
  const home = homeOf(uid);
  const groups = home === undefined ? "--clear-groups" : "--init-groups";
  return {
    prefix: ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, groups, "--no-new-privs", "--"],
    env: { PATH: process.env.PATH, HOME: home },
  };
}

/** The lines of `git ls-files` for all of a work tree. @throws Error if Git fails */
async function listFiles(dir: string, top: string, flags: readonly string[]): Promise<string[]> {
  if (!which("git")) return [];
  const { prefix, env } = asOwnerOf(dir);
  // The ceiling keeps Git from passing over a damaged repository. With no protocol allowed, a
  // partial clone cannot run the programs that fetch.
  Object.assign(env, { GIT_CEILING_DIRECTORIES: dirname(top), GIT_ALLOW_PROTOCOL: "" });
  // It runs at the top, because Git 2.39 fails deep in an ignored directory.
  const argv = [...prefix, "git", "-C", top, ...NO_PROGRAMS, "ls-files", "-z", ...flags];
  const { code, stdout, stderr } = await run(argv, { cwd: "/", env });
  if (code !== 0 || UNREADABLE_RULES.test(stderr))
    throw new Error(
      `Git cannot say which files of ${dir} belong to the project. Fix that, or add a Dockerfile:\n${stderr.trim()}`,
    );
  return stdout.split("\0").slice(0, -1);
}

/**
 * The topmost untracked paths below `dir` that Git ignores, with a leading slash. There are none
 * without Git or a repository, or if the repository ignores `dir` itself.
 */
export async function ignoredPaths(dir: string): Promise<string[]> {
  const top = workTreeOf(dir);
  if (top === undefined) return [];
  const listed = await listFiles(dir, top, IGNORED);
  const parent = join(dir, "/");
  // Git also lists a directory that only has ignored files, and then those files.
  return listed
    .filter((name, i) => !(name.endsWith("/") && listed[i + 1]?.startsWith(name)))
    .map((name) => resolve(top, name))
    .flatMap((path) => (path.startsWith(parent) ? path.slice(parent.length - 1) : []));
}

/** The submodules below `dir` that are not checked out, relative to it. */
export async function emptySubmodules(dir: string): Promise<string[]> {
  const top = workTreeOf(dir);
  if (top === undefined || !existsSync(join(top, ".gitmodules"))) return [];
  return (await listFiles(dir, top, ["--stage"]))
    .flatMap((line) => /^160000 [^\t]*\t(.*)/s.exec(line)?.[1] ?? [])
    .map((name) => relative(dir, join(top, name)))
    .filter((path) => !path.startsWith("../") && !existsSync(join(dir, path, ".git")));
}
