// Finds the credentials that a Dockerfile would copy.
import { lstatSync } from "node:fs";
import { bytesOf, toByteString } from "../images/bytes.ts";
import { type BuildContext, ifReadable } from "./context.ts";
import { sourcesOf } from "./copy.ts";
import { isSecret, LOGIN } from "./credentials.ts";
import { type Instruction, parseDockerfile, WHITESPACE } from "./dockerfile.ts";
import { IgnoreMatcher } from "./patterns.ts";

/**
 * The topmost credentials at or below a path, except in packages, which are published.
 * @param excluded the rules of COPY --exclude
 */
function credentialsAt(context: BuildContext, path: string, excluded: IgnoreMatcher): string[] {
  if (excluded.ignoresAll || `${path}/`.includes("/node_modules/")) return [];
  const root = toByteString(context.dir);
  const stats = lstatSync(bytesOf(root + path));
  if (!excluded.isIgnored && (LOGIN.test(path) || isSecret(root, path, stats))) return [path];
  return (stats.isDirectory() ? context.names(path) : []).flatMap((name) => {
    const rules = excluded.child(bytesOf(name).toString());
    return ifReadable(() => credentialsAt(context, `${path}/${name}`, rules)) ?? [];
  });
}

function copiedBy(context: BuildContext, { name, flags, json, rawArgs }: Instruction): string[] {
  if (!["COPY", "ADD"].includes(name) || flags.some((flag) => flag.name === "from")) return [];
  const excluded = flags.flatMap((flag) => (flag.name === "exclude" ? (flag.value ?? []) : []));
  const patterns = (json?.map(String) ?? rawArgs.split(WHITESPACE)).slice(0, -1);
  return patterns.flatMap((pattern) => {
    try {
      const rules = IgnoreMatcher.of(excluded);
      return sourcesOf(context, pattern).flatMap(({ path }) => credentialsAt(context, path, rules));
    } catch {
      // The builder expands variables, and reports a source that is missing.
      return [];
    }
  });
}

/** Returns the paths of the credentials that a Dockerfile with this text copies. */
export function copiedCredentials(context: BuildContext, dockerfile: string): string[] {
  const { instructions } = parseDockerfile(dockerfile);
  return [...new Set(instructions.flatMap((instruction) => copiedBy(context, instruction)))];
}
