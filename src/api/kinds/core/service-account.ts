import type * as core from "../../gen/core/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";

import type { Rules } from "../model/kind.ts";

export const ENFORCE_MOUNTABLE_SECRETS = "kubernetes.io/enforce-mountable-secrets";

export const serviceAccount: Rules<core.ServiceAccount> = {
  returnDeletedObject: true,
  warnings: ({ metadata }, old) =>
    metadata.annotations?.[ENFORCE_MOUNTABLE_SECRETS] !== undefined &&
    old?.metadata.annotations?.[ENFORCE_MOUNTABLE_SECRETS] === undefined
      ? [
          `metadata.annotations[${ENFORCE_MOUNTABLE_SECRETS}]: deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets`,
        ]
      : [],
  table: {
    columns: [nameColumn, text("Secrets"), ageColumn],
    cells: (s) => [name(s), s.secrets?.length ?? 0, age(s)],
    later: [["1.35", { columns: [nameColumn, ageColumn], cells: (s) => [name(s), age(s)] }]],
  },
};
