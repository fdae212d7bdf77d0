import type * as apiextensions from "../../gen/apiextensions/v1.ts";
import { name, nameColumn, type Printer, text, wide } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";

const detailed: Printer<apiextensions.CustomResourceDefinition> = {
  columns: [
    nameColumn,
    text("Scope"),
    text("Versions", "The versions that are served."),
    { ...text("Created At"), type: "date" },
    wide("Group"),
    wide("Kind"),
    wide("ShortNames"),
    { ...wide("Established"), type: "boolean" },
  ],
  cells: ({ metadata, spec, status }) => [
    metadata.name ?? "",
    spec.scope,
    (spec.versions ?? [])
      .flatMap((v) => (v.served ? [v.storage ? `${v.name}(storage)` : v.name] : []))
      .sort()
      .join(),
    metadata.creationTimestamp ?? "",
    spec.group,
    spec.names.kind,
    (spec.names.shortNames ?? []).join(),
    status?.conditions?.some((c) => c.type === "Established" && c.status === "True") ?? false,
  ],
};

/** The defaults are the same in every version. */
export function setDefinitionDefaults(definition: apiextensions.CustomResourceDefinition): void {
  const { names } = definition.spec;
  // Validation rejects an empty list later.
  definition.spec.versions ??= [];
  names.singular ||= names.kind.toLowerCase();
  if (names.kind) names.listKind ||= `${names.kind}List`;
  definition.spec.conversion ??= { strategy: "None" };
  const { webhook } = definition.spec.conversion;
  if (webhook && !webhook.clientConfig && !webhook.conversionReviewVersions?.length)
    delete definition.spec.conversion.webhook;
  const { service } = definition.spec.conversion.webhook?.clientConfig ?? {};
  if (service) service.port ??= 443;
  const stored = definition.spec.versions.find((v) => v.storage);
  if (stored && !definition.status?.storedVersions?.length)
    definition.status = { ...definition.status, storedVersions: [stored.name] };
}

export const customResourceDefinition: Rules<apiextensions.CustomResourceDefinition> = {
  collection: "apiextensions.k8s.io/customresourcedefinitions",
  storedAsJson: true,
  storageVersion: "v1beta1",
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  generation: ["spec"],
  statusUpdatePreserves: "metadata",
  table: {
    columns: [nameColumn, text("Created At")],
    cells: (d) => [name(d), d.metadata.creationTimestamp ?? ""],
    later: [["1.37", detailed]],
  },
  defaults: setDefinitionDefaults,
};
