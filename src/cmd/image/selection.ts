// Tells the user what a build leaves out of its own accord, if the program could miss it.
import type { BuildContext } from "../../runtime/build/context.ts";
import type { Selection } from "../../runtime/build/selection.ts";
import { bytesOf } from "../../runtime/images/bytes.ts";

const MAX_NAMED = 10;
/** What editors, tools and earlier runs leave in any project. */
const LITTER =
  /\/(\.[^/]*|cache|coverage|logs?|tmp|README\.md|__pycache__|package-lock\.json)$|(\.(log|lockb?|tsbuildinfo|d\.ts|pyc)|~)$/;

function leavingOut(paths: readonly string[], why: string): string[] {
  const named = paths.slice(0, MAX_NAMED).map((bytes) => {
    const path = bytesOf(bytes.slice(1)).toString();
    return `Leaving out ${JSON.stringify(path)}, which ${why}. To copy it, add !${path} to .dockerignore.`;
  });
  const more = paths.length - named.length;
  return more > 0 ? [...named, `Leaving out ${more} more for that reason.`] : named;
}

export function describeSelection(
  { sensitivePaths }: Pick<BuildContext, "sensitivePaths">,
  { secrets = [], ignored = [] }: Partial<Selection> = {},
  isQuiet = false,
): string {
  const lines = [
    // Also with --quiet, because the application may need one.
    ...leavingOut(secrets, "may hold credentials"),
    ...leavingOut(
      ignored.filter((path) => !LITTER.test(path)),
      "Git ignores",
    ),
    ...(isQuiet ? [] : sensitivePaths).map(
      (path) => `Leaving out ${JSON.stringify(path)}, which has a cluster's keys.`,
    ),
  ];
  return lines.map((line) => `${line}\n`).join("");
}
