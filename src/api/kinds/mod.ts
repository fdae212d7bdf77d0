// The kinds that come with kubun: their names and shapes from proto/, their
// rules from the files beside this one.

import type { Kinds } from "../gen/kinds.ts";
import { kindRows, rowName } from "../kind-rows.ts";
import type { GroupVersionKind, KubeObject } from "../object.ts";
import { messageSchema } from "../schema.ts";
import { rules } from "./gen/rules.ts";
import { type Kind, makeKind, type Rules } from "./model/kind.ts";

const made = new Map<string, Kind>();

/** Made when it is first asked for: most of them are lists and options. */
function named(name: string): Kind | undefined {
  const there = made.get(name);
  const row = there ? undefined : kindRows.get(name);
  if (!row) return there;
  const { message, ...names } = row;
  // Each kind has a type of its own; the generated table holds them to it.
  const { storedAs, ...own } = (rules[name as keyof Kinds] ?? {}) as Rules<KubeObject>;
  const info = { ...names, schema: messageSchema(message), listSchema: messageSchema(`${message}List`) };
  const kind = makeKind(info, { ...own, ...(storedAs ? { storedAs: named(storedAs)! } : {}) });
  made.set(name, kind);
  return kind;
}

/** A built-in kind by its name, such as "apps/v1/Deployment". */
export const kindNamed = (name: keyof Kinds): Kind => named(name)!;

export const kindOf = (gvk: GroupVersionKind): Kind | undefined => named(rowName(gvk));

/** Kinds that can be served as resources. */
export const resourceKinds: readonly Kind[] = [...kindRows].flatMap(([name, { plural }]) => (plural === "" ? [] : [named(name)!]));

/** Those of them that are, in every version and whatever feature gates say. */
export const kinds: readonly Kind[] = resourceKinds.filter((kind) => !kind.gate && !kind.since);

/** All of them, lists and options too. */
export const allKinds = (): Kind[] => [...kindRows.keys()].map((name) => named(name)!);
