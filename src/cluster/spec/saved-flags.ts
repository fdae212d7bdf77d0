// Names every saved component flag that an upgrade refuses, where the checks of a start stop at the
// first.

import { itemName } from "../../api/options/list-edit.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { type ClusterSpec, fieldPlaceholder } from "../model/spec.ts";
import { changedNames } from "./lists.ts";

const keys = [
  "apiServerArgs",
  "controllerManagerArgs",
  "schedulerArgs",
  "kubeletArgs",
  "proxyArgs",
] as const;

interface Flag {
  key: (typeof keys)[number];
  name: string;
}

/** A message may spell a flag as its field in a configuration file. */
const normalized = (word: string): string => word.replace(/[-_]/g, "").toLowerCase();

/** The flags of `spec` that a message is about. */
function flagsIn(template: string, spec: ClusterSpec): Flag[] {
  const words = new Set(template.split(/[^\w-]+/).map(normalized));
  const named = keys.filter((key) => template.includes(fieldPlaceholder(key)));
  return (named.length > 0 ? named : keys).flatMap((key) =>
    [...new Set(spec[key]?.map(itemName))]
      .filter((name) => words.has(normalized(name)))
      .map((name) => ({ key, name })),
  );
}

const without = (spec: ClusterSpec, { key, name }: Flag): ClusterSpec => ({
  ...spec,
  [key]: spec[key]!.filter((item) => itemName(item) !== name),
});

const remedyFor = ({ key, name }: Flag): string =>
  `  The cluster has saved ${name}: pass another value, or remove it with ${fieldPlaceholder(key)} ${name}-`;

/**
 * Repeats `check` without the saved flags that it has refused. Other refusals are left to the caller.
 * @throws SpecError with each of those flags and its remedy
 */
export async function checkSavedFlags(
  stored: ClusterSpec,
  spec: ClusterSpec,
  check: (spec: ClusterSpec) => Promise<unknown>,
): Promise<void> {
  const isSaved = ({ key, name }: Flag): boolean =>
    !changedNames(stored[key] ?? [], spec[key] ?? []).includes(name);
  const lines: string[] = [];
  for (let rest = spec; ;) {
    try {
      await check(rest);
      break;
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      const template = error instanceof SpecError ? error.template : error.message;
      const refused = flagsIn(template, rest).filter(isSaved);
      if (refused.length === 0) break;
      lines.push(template, ...refused.map(remedyFor));
      rest = refused.reduce(without, rest);
    }
  }
  if (lines.length > 0) throw new SpecError(lines.join("\n"));
}
