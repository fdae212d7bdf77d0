import type * as storagemigration from "../../gen/storagemigration/v1.ts";
import { dns1035Label, dns1123Subdomain } from "../../names.ts";
import { name, text } from "../../printers/column.ts";
import { validateConditions } from "../../validation/conditions.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";

type Migration = storagemigration.StorageVersionMigration;

const hasCondition = (migration: Migration | undefined, type: string) =>
  migration?.status?.conditions?.some((c) => c.type === type && c.status === "True") ?? false;

export const storageVersionMigration: Rules<Migration> = {
  gate: "StorageVersionMigrator",
  storageVersion: "v1beta1",
  unconditionalUpdate: false,
  immutable: ["spec"],
  statusUpdatePreserves: "metadata",
  validate(migration, errors, old) {
    const { group, resource } = migration.spec?.resource ?? {};
    const reportInvalid = (field: string, value: string, messages: readonly string[]) => {
      if (messages.length > 0) errors.invalid(`spec.resource.${field}`, value, messages.join());
    };
    if (!resource) errors.required("spec.resource.resource", "resource is required to be set");
    else reportInvalid("resource", resource, dns1035Label(resource));
    if (group) reportInvalid("group", group, dns1123Subdomain(group));
    const { resourceVersion, conditions } = migration.status ?? {};
    if (resourceVersion && !/^[1-9]\d*$/.test(resourceVersion))
      errors.invalid(
        "status.resourceVersion",
        resourceVersion,
        `resource version is not well formed: ${resourceVersion}`,
      );
    if (old?.status?.resourceVersion && old.status.resourceVersion !== resourceVersion)
      errors.invalid("status.resourceVersion", resourceVersion ?? "", IMMUTABLE);
    validateConditions(conditions, "status.conditions", errors);
    const [running, succeeded, failed] = ["Running", "Succeeded", "Failed"].map((type) =>
      hasCondition(migration, type),
    );
    // From 1.36 on, the controller clears the Running condition in a second update.
    const isExclusive = running && !errors.gates.has("MigrationRunningWhileFinished");
    const contradictions = [
      [succeeded && failed, "Both success and failed conditions cannot be true at the same time"],
      [succeeded && isExclusive, "Running condition cannot be true when success condition is true"],
      [failed && isExclusive, "Running condition cannot be true when failed condition is true"],
      [
        hasCondition(old, "Succeeded") && !succeeded,
        "Success condition cannot be set to false once it is true",
      ],
      [
        hasCondition(old, "Failed") && !failed,
        "Failed condition cannot be set to false once it is true",
      ],
    ] as const;
    for (const [isViolated, why] of contradictions)
      if (isViolated) errors.invalid("status.conditions", conditions, why);
  },
  table: {
    columns: [text("Name"), text("Resource"), text("Status")],
    cells(m) {
      const { group, resource } = m.spec.resource;
      return [
        name(m),
        group ? `${resource}.${group}` : resource,
        ["Failed", "Succeeded", "Running"].find((type) => hasCondition(m, type)) ?? "Unknown",
      ];
    },
  },
};
