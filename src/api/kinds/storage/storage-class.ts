import { deepEqual, duplicateIndexes } from "../../equal.ts";
import type * as core from "../../gen/core/v1.ts";
import type * as storage from "../../gen/storage/v1.ts";
import { qualifiedName } from "../../names.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import { labelDeprecationMessage } from "../../warnings/node-labels.ts";
import type { Rules } from "../model/kind.ts";
import { validateParameters, validateProvisioner } from "./shared.ts";

const reclaimPolicies = ["Delete", "Retain"];

/**
 * Returns a key for detecting duplicate topology terms. The key ignores the order of a term's
 * expressions and values.
 */
const termKey = ({ matchLabelExpressions = [] }: core.TopologySelectorTerm): string =>
  JSON.stringify(
    matchLabelExpressions
      .map(({ key, values }) => [key, ...[...new Set(values ?? [])].sort()])
      .sort(),
  );

function validateTopology(term: core.TopologySelectorTerm, at: string, errors: Errors): void {
  const keys = new Set<string>();
  (term.matchLabelExpressions ?? []).forEach(({ key = "", values }, i) => {
    errors.invalidEach(`${at}[${i}].key`, key, qualifiedName(key));
    if (!values?.length) errors.required(`${at}[${i}].values`);
    for (const j of duplicateIndexes(values ?? []))
      errors.duplicate(`${at}[${i}].values[${j}]`, values![j]);
    if (keys.has(key)) errors.duplicate(`${at}[${i}].key`, key);
    keys.add(key);
  });
}

const isDefault = (c: storage.StorageClass) =>
  c.metadata.annotations?.["storageclass.kubernetes.io/is-default-class"] === "true";

/** Picks the newest default class. On a tie the first wins, since lists are sorted by name. */
const effectiveDefault = (classes: readonly storage.StorageClass[]) =>
  classes
    .filter(isDefault)
    .sort((a, b) => b.metadata.creationTimestamp!.localeCompare(a.metadata.creationTimestamp!))[0];

const cells = (c: storage.StorageClass, showAsDefault: boolean) => [
  `${name(c)}${showAsDefault ? " (default)" : ""}`,
  c.provisioner,
  c.reclaimPolicy ?? "Delete",
  c.volumeBindingMode ?? "<unset>",
  c.allowVolumeExpansion ?? false,
  age(c),
];

export const storageClass: Rules<storage.StorageClass> = {
  returnDeletedObject: true,
  immutable: ["volumeBindingMode"],
  defaults(c) {
    c.reclaimPolicy ??= "Delete";
    c.volumeBindingMode ??= "Immediate";
  },
  validate(c, errors, old) {
    validateProvisioner(c.provisioner, "provisioner", errors);
    validateParameters(c.parameters, errors);
    if (c.reclaimPolicy && !reclaimPolicies.includes(c.reclaimPolicy))
      errors.notSupported("reclaimPolicy", c.reclaimPolicy, reclaimPolicies);
    // Upstream always reports an empty term as a duplicate.
    const terms = new Set([termKey({})]);
    (c.allowedTopologies ?? []).forEach((term, i) => {
      const at = `allowedTopologies[${i}].matchLabelExpressions`;
      validateTopology(term, at, errors);
      const text = termKey(term);
      if (terms.has(text)) errors.duplicate(at, "");
      terms.add(text);
    });
    if (!old) return;
    for (const key of ["parameters", "provisioner", "reclaimPolicy"] as const) {
      if (deepEqual(c[key], old[key])) continue;
      if (errors.gates.has("StorageClassImmutableError")) errors.invalid(key, c[key], IMMUTABLE);
      else errors.forbidden(key, `updates to ${key} are forbidden.`);
    }
  },
  warnings: ({ allowedTopologies = [] }) =>
    allowedTopologies.flatMap(({ matchLabelExpressions = [] }, i) =>
      matchLabelExpressions.flatMap(({ key }, j) => {
        const why = labelDeprecationMessage(key);
        return why ? [`allowedTopologies[${i}].matchLabelExpressions[${j}].key: ${why}`] : [];
      }),
    ),
  table: {
    columns: [
      nameColumn,
      text("Provisioner"),
      text("ReclaimPolicy"),
      text("VolumeBindingMode"),
      text("AllowVolumeExpansion"),
      ageColumn,
    ],
    cells: (c) => cells(c, isDefault(c)),
    later: [["1.37", { cells: (c, listed = []) => cells(c, c === effectiveDefault(listed)) }]],
  },
};
