// Asks Git which files it ignores. A repository's configuration can name programs, so Git runs as
// the directory's owner, and with those programs turned off.
import { lstatSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { homeOf } from "../../platform/accounts.ts";
import { run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { toByteString } from "../images/bytes.ts";

const OPTIONS = ["core.fsmonitor=", "core.hooksPath=/dev/null", "core.quotePath=true"];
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

/** Git quotes an unusual name as C does, which keeps bytes that are not UTF-8. */
const unquoted = (line: string): string =>
  line
    .replace(/^"(.*)"$/, "$1")
    .replace(/\\([0-7]{3}|.)/g, (_, code: string) =>
      code.length === 3
        ? String.fromCharCode(Number.parseInt(code, 8))
        : ("\x07\b\t\n\v\f\r"["abtnvfr".indexOf(code)] ?? code),
    );

/**
 * The topmost untracked paths below `dir` that Git ignores, as in images/bytes.ts. There are none
 * without Git or a repository, or if the repository ignores `dir` itself.
 * @throws Error if Git fails
 */
export async function ignoredPaths(dir: string): Promise<string[]> {
  const top = workTreeOf(dir);
  if (top === undefined || !which("git")) return [];
  const { prefix, env } = asOwnerOf(dir);
  // It runs at the top, because Git 2.39 fails deep in an ignored directory.
  const git = ["git", "-C", top, ...OPTIONS.flatMap((option) => ["-c", option])];
  const { code, stdout, stderr } = await run(
    [...prefix, ...git, "ls-files", "--others", "--ignored", "--exclude-standard", "--directory"],
    // The ceiling keeps Git from passing over a damaged repository. With no protocol allowed, a
    // partial clone cannot run the programs that fetch.
    { cwd: "/", env: { ...env, GIT_CEILING_DIRECTORIES: dirname(top), GIT_ALLOW_PROTOCOL: "" } },
  );
  if (code !== 0 || UNREADABLE_RULES.test(stderr))
    throw new Error(
      `Git cannot say which files of ${dir} belong to the project. Fix that, or add a Dockerfile:\n${stderr.trim()}`,
    );
  const lines = stdout.split("\n").slice(0, -1).map(unquoted);
  const parent = toByteString(join(dir, "/"));
  return (
    lines
      // Git also lists a directory that only has ignored files, and then those files.
      .filter((line, i) => !(line.endsWith("/") && lines[i + 1]?.startsWith(line)))
      .map((line) => join(toByteString(top), line.replace(/\/$/, "")))
      .flatMap((path) => (path.startsWith(parent) ? path.slice(parent.length - 1) : []))
  );
}
