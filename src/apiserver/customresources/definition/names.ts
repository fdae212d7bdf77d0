// Resolves name conflicts between the CRDs of a group: first come, first served. No I/O.
import { deepEqual } from "../../../api/equal.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionNames,
} from "../../../api/gen/apiextensions/v1.ts";

export interface AcceptedNamesResult {
  readonly accepted: CustomResourceDefinitionNames;
  /** The last conflict among the requested names. */
  readonly conflict?: { readonly reason: string; readonly message: string };
}

type Names = CustomResourceDefinitionNames;

/** @param others all CRDs of the same group, including this one */
export function acceptNames(
  { spec, status }: CustomResourceDefinition,
  others: readonly CustomResourceDefinition[],
): AcceptedNamesResult {
  const taken = others.flatMap(({ status: s }) => s?.acceptedNames ?? []);
  const resources = new Set(
    taken.flatMap(({ plural, singular = "", shortNames = [] }) => [
      plural,
      singular,
      ...shortNames,
    ]),
  );
  const kinds = new Set(taken.flatMap(({ kind, listKind = "" }) => [kind, listKind]));
  const requested = spec.names;
  const previous: Names = status?.acceptedNames ?? { plural: "", kind: "" };
  const accepted: Names = { ...previous };
  let conflict: AcceptedNamesResult["conflict"];
  const recordConflict = (what: string, names: readonly string[]) => {
    const messages = names.map((name) => `${JSON.stringify(name)} is already in use`);
    conflict = {
      reason: `${what}Conflict`,
      message: messages.length > 1 ? `[${messages.join(", ")}]` : messages[0]!,
    };
  };
  const requestName = (
    field: "plural" | "singular" | "kind" | "listKind",
    used: ReadonlySet<string>,
  ) => {
    const name = requested[field] ?? "";
    if (name !== (previous[field] ?? "") && used.has(name))
      recordConflict(`${field[0]!.toUpperCase()}${field.slice(1)}`, [name]);
    else accepted[field] = name;
  };
  requestName("plural", resources);
  requestName("singular", resources);
  if (!deepEqual(requested.shortNames ?? [], previous.shortNames ?? [])) {
    const conflicting = (requested.shortNames ?? []).filter(
      (name) => !previous.shortNames?.includes(name) && resources.has(name),
    );
    if (conflicting.length > 0) recordConflict("ShortNames", conflicting);
    else if (requested.shortNames?.length) accepted.shortNames = requested.shortNames;
    else delete accepted.shortNames;
  }
  requestName("kind", kinds);
  requestName("listKind", kinds);
  const { plural, singular, shortNames, kind, listKind } = accepted;
  const { categories } = requested;
  return {
    accepted: {
      plural,
      singular,
      ...(shortNames ? { shortNames } : {}),
      kind,
      listKind,
      ...(categories?.length ? { categories } : {}),
    },
    ...(conflict ? { conflict } : {}),
  };
}
