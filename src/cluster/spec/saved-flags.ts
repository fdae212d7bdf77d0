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
  const refusalOf = (tried: ClusterSpec): Promise<string | undefined> =>
    check(tried).then(
      () => undefined,
      (error: unknown) => {
        if (!(error instanceof UsageError)) throw error;
        return error instanceof SpecError ? error.template : error.message;
      },
    );
  let saved = keys.flatMap((key) =>
    [...new Set(spec[key]?.map(itemName))]
      .filter((name) => !changedNames(stored[key] ?? [], spec[key] ?? []).includes(name))
      .map((name): Flag => ({ key, name })),
  );
  const lines: string[] = [];
  for (let rest = spec; ;) {
    const refusal = await refusalOf(rest);
    if (refusal === undefined || refusal === (await refusalOf(saved.reduce(without, rest)))) break;
    // A flag is at fault if all is well without it, or if it is part of the refusal and fails alone.
    const refused: Flag[] = [];
    for (const flag of saved) {
      const alone = saved.filter((other) => other !== flag).reduce(without, rest);
      const lacking = await refusalOf(without(rest, flag));
      if (lacking === undefined || (lacking !== refusal && (await refusalOf(alone)) !== undefined))
        refused.push(flag);
    }
    if (refused.length === 0) break;
    lines.push(refusal, ...refused.map(remedyFor));
    rest = refused.reduce(without, rest);
    saved = saved.filter((flag) => !refused.includes(flag));
  }
  if (lines.length > 0) throw new SpecError(lines.join("\n"));
}
