// Tells the user what a build leaves out of its own accord, if the program could miss it.
import type { Selection } from "../../runtime/build/selection.ts";
import { quoted } from "../../runtime/images/bytes.ts";

const MAX_NAMED = 10;
/** What editors, tools and earlier runs leave in any project. */
const LITTER =
  /\/(\.[^/]*|cache|coverage|logs?|tmp|README\.md|__pycache__|package-lock\.json)$|(\.(log|lockb?|tsbuildinfo|d\.ts|pyc)|~)$/;

function leavingOut(paths: readonly string[], why: string): string[] {
  if (paths.length === 0) return [];
  const named = paths.slice(0, MAX_NAMED).map((path) => quoted(path.slice(1)));
  const more = paths.length > MAX_NAMED ? ` and ${paths.length - MAX_NAMED} more` : "";
  const remedy = "In .dockerignore, !PATH copies one, and PATH ends this note";
  return [`Leaving out ${named.join(", ")}${more}, which ${why}. ${remedy}.`];
}

export function describeSelection(
  sensitivePaths: readonly string[],
  { secrets = [], ignored = [] }: Partial<Selection> = {},
): string {
  const mayMatter = ignored.filter((path) => !LITTER.test(path));
  const lines = [
    ...leavingOut(
      secrets.filter((path) => !path.endsWith("/.env.test")),
      "may hold credentials",
    ),
    ...leavingOut(mayMatter, "Git ignores"),
    ...sensitivePaths.map(
      (path) => `Leaving out ${JSON.stringify(path)}, which has a cluster's keys.`,
    ),
  ];
  return lines.map((line) => `${line}\n`).join("");
}
