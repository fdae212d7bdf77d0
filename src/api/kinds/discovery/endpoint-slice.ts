import { deepEqual } from "../../equal.ts";
import type * as discovery from "../../gen/discovery/v1.ts";
import { dns1123Label, dns1123Subdomain, labelValue, qualifiedName } from "../../names.ts";
import { age, ageColumn, listWithMore, name, nameColumn, text } from "../../printers/column.ts";
import { parseAddress, unmapIPv4 } from "../../rules/ip.ts";
import {
  canonicalAddressProblem,
  isAddress,
  validateEndpointIP,
} from "../../validation/addresses.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import { ipWarnings } from "../../warnings/addresses.ts";
import type { Rules } from "../model/kind.ts";

/** Validates topology hints: zones must be label values, and nodes must be node names. */
function validateHints(
  hints: discovery.EndpointHints | undefined,
  field: string,
  errors: Errors,
): void {
  for (const [key, nameErrors] of [
    ["forZones", labelValue],
    ["forNodes", dns1123Subdomain],
  ] as const) {
    const names = (hints?.[key] ?? []).map(({ name }) => name);
    if (names.length > MAX_HINTS) return errors.tooMany(`${field}.${key}`, names.length, MAX_HINTS);
    names.forEach((name, i) => {
      if (names.indexOf(name) < i) errors.duplicate(`${field}.${key}[${i}].name`, name);
      errors.invalidEach(`${field}.${key}[${i}].name`, name, nameErrors(name));
    });
  }
}

const MAX_HINTS = 8;
const MAX_PORTS = 20_000;

function validateDomainName(text: string, field: string, errors: Errors): void {
  if (!text) return errors.required(field);
  const name = text.replace(/\.$/, "");
  const labels = name.split(".");
  const [problem] = [
    ...dns1123Subdomain(name),
    ...(labels.length < 2
      ? ["should be a domain with at least two segments separated by dots"]
      : []),
    ...labels.flatMap(dns1123Label),
  ];
  if (problem) errors.invalid(field, name, problem);
}

function validateAddressOfType(
  type: string,
  text: string,
  list: string,
  index: number,
  errors: Errors,
): void {
  const field = `${list}[${index}]`;
  if (type === "FQDN") return validateDomainName(text, field, errors);
  if (type !== "IPv4" && type !== "IPv6") return;
  const problem = type === "IPv6" && canonicalAddressProblem(text);
  if (problem) return errors.invalid(field, text, problem);
  if (isAddress(text) && unmapIPv4(parseAddress(text)!).family !== type)
    errors.invalid(list, text, `must be an ${type} address`);
  validateEndpointIP(text, field, errors);
}

export const endpointSlice: Rules<discovery.EndpointSlice> = {
  generation: ["addressType", "endpoints", "ports", "metadata.labels"],
  defaults(s) {
    for (const p of s.ports ?? []) {
      p.name ??= "";
      p.protocol ??= "TCP";
    }
  },
  validate(s, errors, old) {
    const isChanged = old && s.addressType !== old.addressType;
    if (!s.addressType) errors.required("addressType");
    else if (isChanged && errors.gates.has("AddressTypeSingleError")) errors.skip("addressType");
    else if (!["IPv4", "IPv6", "FQDN"].includes(s.addressType))
      errors.notSupported("addressType", s.addressType, ["FQDN", "IPv4", "IPv6"]);
    if (isChanged) errors.invalid("addressType", s.addressType, IMMUTABLE);
    if ((s.endpoints?.length ?? 0) > 1000) errors.tooMany("endpoints", s.endpoints!.length, 1000);
    const checksAddresses = !isChanged || !deepEqual(s.endpoints, old.endpoints);
    (s.endpoints ?? []).forEach((e, i) => {
      const at = `endpoints[${i}]`;
      if (!e.addresses?.length)
        errors.required(`${at}.addresses`, "must contain at least 1 address");
      if ((e.addresses?.length ?? 0) > 100)
        errors.tooMany(`${at}.addresses`, e.addresses!.length, 100);
      if (e.nodeName !== undefined)
        errors.invalidEach(`${at}.nodeName`, e.nodeName, dns1123Subdomain(e.nodeName));
      validateHints(e.hints, `${at}.hints`, errors);
      if (e.hostname !== undefined)
        errors.invalidEach(`${at}.hostname`, e.hostname, dns1123Label(e.hostname));
      if (checksAddresses)
        e.addresses?.forEach((text, j) =>
          validateAddressOfType(s.addressType, text, `${at}.addresses`, j, errors),
        );
    });
    if ((s.ports?.length ?? 0) > MAX_PORTS)
      return errors.tooMany("ports", s.ports!.length, MAX_PORTS);
    const names = new Set<string>();
    (s.ports ?? []).forEach((p, i) => {
      if (p.name) errors.invalidEach(`ports[${i}].name`, p.name, dns1123Label(p.name));
      if (names.has(p.name ?? "")) errors.duplicate(`ports[${i}].name`, p.name ?? "");
      names.add(p.name ?? "");
      if (p.appProtocol !== undefined)
        errors.invalidEach(`ports[${i}].appProtocol`, p.appProtocol, qualifiedName(p.appProtocol));
    });
  },
  warnings: ({ metadata, addressType, endpoints }, old) => [
    ...(!old && addressType === "FQDN" ? ["spec.addressType: FQDN endpoints are deprecated"] : []),
    // Kubernetes' own controllers always write addresses in canonical form.
    ...(String(metadata.labels?.["endpointslice.kubernetes.io/managed-by"]).endsWith(".k8s.io")
      ? []
      : (endpoints ?? []).flatMap((e, i) =>
          e.addresses.flatMap((ip, j) => ipWarnings(`endpoints[${i}].addresses[${j}]`, ip)),
        )),
  ],
  table: {
    columns: [nameColumn, text("AddressType"), text("Ports"), text("Endpoints"), ageColumn],
    cells: (s) => [
      name(s),
      s.addressType,
      listWithMore((s.ports ?? []).map((p) => String(p.port ?? p.name ?? "*"))) || "<unset>",
      listWithMore((s.endpoints ?? []).flatMap((e) => e.addresses ?? [])) || "<unset>",
      age(s),
    ],
  },
};
