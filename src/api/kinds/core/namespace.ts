import type * as core from "../../gen/core/v1.ts";
import { dns1123Label, qualifiedName } from "../../names.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { isQualifiedFinalizer } from "../../validation/meta.ts";
import type { Rules } from "../model/kind.ts";

export const namespace: Rules<core.Namespace> = {
  returnDeletedObject: true,
  deleteCollection: false,
  nameErrors: dns1123Label,
  resetFields: { finalize: ["status"] },
  fields: {
    "status.phase": (n) => n.status?.phase,
    name: (n) => n.metadata.name,
  },
  defaults(n) {
    if (n.metadata.name)
      n.metadata.labels = { ...n.metadata.labels, "kubernetes.io/metadata.name": n.metadata.name };
    n.status ??= {};
    n.status.phase ||= "Active";
  },
  validate(n, errors, _, subresource) {
    const [phase, when] = n.metadata.deletionTimestamp
      ? ["Terminating", "not empty"]
      : ["Active", "empty"];
    if (subresource === "status" && n.status?.phase !== phase)
      errors.invalid(
        "status.Phase",
        n.status?.phase,
        `may only be '${phase}' if \`deletionTimestamp\` is ${when}`,
      );
    (n.spec?.finalizers ?? []).forEach((f, i) => {
      const at = subresource === "finalize" ? `spec.finalizers[${i}]` : "spec.finalizers";
      errors.invalidEach(at, f, qualifiedName(f));
      if (!isQualifiedFinalizer(f))
        errors.invalid(
          at,
          f,
          "name is neither a standard finalizer name nor is it fully qualified",
        );
    });
  },
  table: {
    columns: [nameColumn, text("Status"), ageColumn],
    cells: (n) => [name(n), n.status?.phase ?? "", age(n)],
  },
};
