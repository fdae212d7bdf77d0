import { Buffer } from "../../../platform/buffer.ts";
import type * as apiregistration from "../../gen/apiregistration/v1.ts";
import { dns1035Label, dns1123Subdomain, pathSegment } from "../../names.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";

export const apiService: Rules<apiregistration.APIService> = {
  collection: "apiregistration.k8s.io/apiservices",
  storedAsJson: true,
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  statusUpdatePreserves: "metadata",
  nameErrors: pathSegment,
  defaults({ spec }) {
    if (spec?.service) spec.service.port ??= 443;
  },
  validate({ metadata, spec }, errors) {
    const {
      group = "",
      version = "",
      service,
      caBundle,
      insecureSkipTLSVerify,
      groupPriorityMinimum = 0,
      versionPriority = 0,
    } = spec ?? {};
    const wanted = `${version}.${group}`;
    if (metadata.name && metadata.name !== wanted)
      errors.invalid(
        "metadata.name",
        metadata.name,
        `must be \`spec.version+"."+spec.group\`: ${JSON.stringify(wanted)}`,
      );
    if (!group && version !== "v1")
      errors.required("spec.group", "only v1 may have an empty group and it better be legacy kube");
    if (group) for (const why of dns1123Subdomain(group)) errors.invalid("spec.group", group, why);
    for (const why of dns1035Label(version)) errors.invalid("spec.version", version, why);
    if (groupPriorityMinimum <= 0 || groupPriorityMinimum > 20_000)
      errors.invalid(
        "spec.groupPriorityMinimum",
        groupPriorityMinimum,
        "must be positive and less than 20000",
      );
    if (versionPriority <= 0 || versionPriority > 1000)
      errors.invalid(
        "spec.versionPriority",
        versionPriority,
        "must be positive and less than 1000",
      );
    if (!service) {
      const bytes = Buffer.from(caBundle ?? "", "base64").length;
      if (bytes)
        errors.invalid(
          "spec.caBundle",
          `${bytes} bytes`,
          "local APIServices may not have a caBundle",
        );
      if (insecureSkipTLSVerify)
        errors.invalid(
          "spec.insecureSkipTLSVerify",
          true,
          "local APIServices may not have insecureSkipTLSVerify",
        );
      return;
    }
    if (!service.namespace) errors.required("spec.service.namespace");
    if (!service.name) errors.required("spec.service.name");
    const { port = 443 } = service;
    if (port < 1 || port > 65_535)
      errors.invalid(
        "spec.service.port",
        port,
        "port is not valid: must be between 1 and 65535, inclusive",
      );
    if (insecureSkipTLSVerify && caBundle)
      errors.invalid("spec.insecureSkipTLSVerify", true, "may not be true if caBundle is present");
  },
  table: {
    columns: [nameColumn, text("Service"), text("Available"), ageColumn],
    cells(a) {
      const available = a.status?.conditions?.find((c) => c.type === "Available");
      const status =
        available?.status === "True"
          ? "True"
          : `${available?.status ?? "Unknown"}${available?.reason ? ` (${available.reason})` : ""}`;
      return [
        name(a),
        a.spec.service ? `${a.spec.service.namespace}/${a.spec.service.name}` : "Local",
        status,
        age(a),
      ];
    },
  },
};
