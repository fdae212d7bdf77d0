// The built-in kinds. Their names and schemas come from proto/, and their rules from one file per
// kind. Start at model/kind.ts.

import type { Kinds } from "../gen/kinds.ts";
import { kindRowKey, kindRows } from "../kind-rows.ts";
import type { GroupVersionKind, KubeObject } from "../object.ts";
import { messageSchema } from "../schema.ts";
import { existsIn, type KubernetesVersion } from "../version.ts";
import { rules } from "./gen/rules.ts";
import { type Kind, makeKind, type Rules } from "./model/kind.ts";

const cache = new Map<string, Kind>();

/**
 * Builds a Kind on first use and caches it. Most rows are list and options kinds, which need not be
 * built at startup.
 */
function lookUpKind(name: string): Kind | undefined {
  const cached = cache.get(name);
  const row = cached ? undefined : kindRows.get(name);
  if (!row) return cached;
  const { message, ...names } = row;
  // The generated table type-checks each kind's rules.
  const { storedAs, ...kindRules } = (rules[name as keyof Kinds] ?? {}) as Rules<KubeObject>;
  const info = {
    ...names,
    schema: messageSchema(message),
    listSchema: messageSchema(`${message}List`),
  };
  const kind = makeKind(info, {
    ...kindRules,
    ...(storedAs ? { storedAs: lookUpKind(storedAs)! } : {}),
  });
  cache.set(name, kind);
  return kind;
}

/** A built-in kind by its name, such as "apps/v1/Deployment". */
export const kindNamed = (name: keyof Kinds): Kind => lookUpKind(name)!;

export const kindOf = (gvk: GroupVersionKind): Kind | undefined => lookUpKind(kindRowKey(gvk));

/** Kinds that can be served as resources. */
export const resourceKinds: readonly Kind[] = [...kindRows].flatMap(([name, { plural }]) =>
  plural === "" ? [] : [lookUpKind(name)!],
);

/** The resources that a version serves, regardless of feature gates. */
export const stableKindsIn = (version: KubernetesVersion): Kind[] =>
  resourceKinds.filter((kind) => !kind.gate && !kind.beta && existsIn(version, kind));

/** All kinds, including lists and options. */
export const allKinds = (): Kind[] => [...kindRows.keys()].map((name) => lookUpKind(name)!);
