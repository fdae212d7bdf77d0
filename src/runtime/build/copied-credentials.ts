// Finds the credentials that a Dockerfile would copy.
import { bytesOf } from "../images/bytes.ts";
import type { BuildContext } from "./context.ts";
import { sourcesOf } from "./copy.ts";
import { isCredentialDirectory, isInDependency } from "./credentials.ts";
import { type Instruction, parseDockerfile, WHITESPACE } from "./dockerfile.ts";
import { IgnoreMatcher } from "./patterns.ts";

const isInCredentialDirectory = (path: string): boolean =>
  path !== "" &&
  (isCredentialDirectory(path) || isInCredentialDirectory(path.slice(0, path.lastIndexOf("/"))));

function sourcePaths(context: BuildContext, pattern: string): string[] {
  try {
    return sourcesOf(context, pattern).map(({ path }) => path);
  } catch {
    // The builder expands variables, and reports a source that is missing.
    return [];
  }
}

function copiedBy(context: BuildContext, { name, flags, json, rawArgs }: Instruction): string[] {
  if (!["COPY", "ADD"].includes(name) || flags.some((flag) => flag.name === "from")) return [];
  const excluded = flags.flatMap((flag) => (flag.name === "exclude" ? (flag.value ?? []) : []));
  const patterns = (json?.map(String) ?? rawArgs.split(WHITESPACE)).slice(0, -1);
  return patterns
    .flatMap((pattern) => sourcePaths(context, pattern))
    .flatMap((path) =>
      !isInDependency(path) && isInCredentialDirectory(path)
        ? [path]
        : [...context.credentialsAt(path, IgnoreMatcher.of(excluded))],
    );
}

/**
 * Returns paths relative to the context.
 * @param dockerfile its text
 */
export function copiedCredentials(context: BuildContext, dockerfile: string): string[] {
  const { instructions } = parseDockerfile(dockerfile);
  const paths = new Set(instructions.flatMap((instruction) => copiedBy(context, instruction)));
  return Array.from(paths, (path) => bytesOf(path.slice(1)).toString());
}
