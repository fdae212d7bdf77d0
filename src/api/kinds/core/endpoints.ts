import type * as core from "../../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain, qualifiedName } from "../../names.ts";
import { age, ageColumn, listWithMore, name, nameColumn, text } from "../../printers/column.ts";
import { isAddress, validateEndpointIP, withoutLeadingZeros } from "../../validation/addresses.ts";
import { ipWarnings } from "../../warnings/addresses.ts";
import type { Rules } from "../model/kind.ts";

function endpointText({ subsets }: core.Endpoints): string {
  if (!subsets?.length) return "<none>";
  const formatEndpoint = (ip: string, port: number | undefined) =>
    port === undefined ? ip : `${ip.includes(":") ? `[${ip}]` : ip}:${port}`;
  return listWithMore(
    subsets.flatMap((s) =>
      (s.ports?.length ? s.ports : [undefined]).flatMap((p) =>
        (s.addresses ?? []).map((a) => formatEndpoint(a.ip, p?.port)),
      ),
    ),
  );
}

export const endpoints: Rules<core.Endpoints> = {
  collection: "services/endpoints",
  deprecated: "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
  createOnUpdate: true,
  defaults(e) {
    for (const subset of e.subsets ?? []) for (const p of subset.ports ?? []) p.protocol ||= "TCP";
  },
  validate(e, errors) {
    (e.subsets ?? []).forEach((s, i) => {
      (s.ports ?? []).forEach((p, j) => {
        if (!p.name && s.ports!.length > 1) errors.required(`subsets[${i}].ports[${j}].name`);
        else if (p.name)
          errors.invalidEach(`subsets[${i}].ports[${j}].name`, p.name, dns1123Label(p.name));
        if (p.appProtocol !== undefined)
          errors.invalidEach(
            `subsets[${i}].ports[${j}].appProtocol`,
            p.appProtocol,
            qualifiedName(p.appProtocol),
          );
      });
      const at = `subsets[${i}]`;
      if (!s.addresses?.length && !s.notReadyAddresses?.length)
        errors.required(at, "must specify `addresses` or `notReadyAddresses`");
      for (const key of ["addresses", "notReadyAddresses"] as const)
        (s[key] ?? []).forEach((a, j) => {
          const addressField = `${at}.${key}[${j}]`;
          if (a.hostname)
            errors.invalidEach(`${addressField}.hostname`, a.hostname, dns1123Label(a.hostname));
          if (a.nodeName !== undefined)
            errors.invalidEach(
              `${addressField}.nodeName`,
              a.nodeName,
              dns1123Subdomain(a.nodeName),
            );
          validateEndpointIP(a.ip, `${addressField}.ip`, errors);
          if (!isAddress(withoutLeadingZeros(a.ip)))
            errors.invalid(`${addressField}.ip`, a.ip, "must be a valid IP address");
        });
      (s.ports ?? []).forEach((p, j) => errors.checkPort(`${at}.ports[${j}].port`, p.port));
    });
  },
  warnings({ metadata, subsets = [] }) {
    if (metadata.labels?.["endpoints.kubernetes.io/managed-by"] === "endpoint-controller")
      return [];
    return subsets.flatMap((subset, i) =>
      (["addresses", "notReadyAddresses"] as const).flatMap(
        (key) =>
          subset[key]?.flatMap(({ ip }, j) => ipWarnings(`subsets[${i}].${key}[${j}].ip`, ip)) ??
          [],
      ),
    );
  },
  table: {
    columns: [nameColumn, text("Endpoints"), ageColumn],
    cells: (e) => [name(e), endpointText(e), age(e)],
  },
};
