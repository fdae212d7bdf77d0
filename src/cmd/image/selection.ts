// Tells the user which files a build leaves out or copies of its own accord.
import type { BuildContext } from "../../runtime/build/context.ts";

const MAX_NAMED = 10;

function lines(paths: readonly string[], one: (path: string) => string, rest: string): string[] {
  const more = paths.length - MAX_NAMED;
  const summary = more > 0 ? [rest.replace("N", String(more))] : [];
  return [...paths.slice(0, MAX_NAMED).map(one), ...summary];
}

export function describeSelection(context: BuildContext, isQuiet: boolean): string {
  const leavingOut = (why: string) => (path: string) =>
    `Leaving out ${JSON.stringify(path)}, which ${why}. To copy it, add !${path} to .dockerignore.`;
  // Also with --quiet, because the application may need one.
  const missing = [
    ...context.credentialPaths.map(leavingOut("may hold credentials")),
    ...lines(
      context.gitIgnoredPaths,
      leavingOut("Git ignores"),
      "Leaving out N more that Git ignores. 'git status --ignored' lists them.",
    ),
  ];
  const notes = [
    ...context.sensitivePaths.map(
      (path) => `Leaving out ${JSON.stringify(path)}, which has a cluster's keys.`,
    ),
    ...lines(
      // The manual promises these, and a workspace has many.
      context.copiedIgnoredPaths.filter((path) => !/(^|\/)node_modules$/.test(path)),
      (path) =>
        `Copying ${JSON.stringify(path)} as build output, although Git ignores it or files in it. To leave it out, add it to .dockerignore.`,
      "Copying N more as build output.",
    ),
  ];
  return [...missing, ...(isQuiet ? [] : notes)].map((line) => `${line}\n`).join("");
}
