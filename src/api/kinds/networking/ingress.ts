import type * as core from "../../gen/core/v1.ts";
import type * as networking from "../../gen/networking/v1.ts";
import { dns1123Subdomain, pathSegment } from "../../names.ts";
import {
  age,
  ageColumn,
  listWithMore,
  loadBalancerAddresses,
  name,
  nameColumn,
  text,
} from "../../printers/column.ts";
import { isAddress } from "../../validation/addresses.ts";
import { validatePortNumOrName } from "../../validation/container.ts";
import type { Errors } from "../../validation/errors.ts";
import { INGRESS_FIELD, validateLoadBalancerStatus } from "../../validation/load-balancer.ts";
import { serviceNameErrors } from "../../validation/service-name.ts";
import { ipWarnings } from "../../warnings/addresses.ts";

import type { Rules } from "../model/kind.ts";

function validateReference(
  { apiGroup, ...names }: core.TypedLocalObjectReference,
  field: string,
  errors: Errors,
): void {
  // An omitted apiGroup is null.
  if (typeof apiGroup === "string")
    errors.invalidEach(`${field}.apiGroup`, apiGroup, dns1123Subdomain(apiGroup));
  for (const key of ["kind", "name"] as const)
    if (names[key]) errors.invalidEach(`${field}.${key}`, names[key], pathSegment(names[key]));
    else errors.required(`${field}.${key}`);
}

function validateBackend(b: networking.IngressBackend, field: string, errors: Errors): void {
  if (b.service && b.resource)
    return errors.invalid(field, "", "cannot set both resource and service backends");
  if (!b.service) {
    if (b.resource) validateReference(b.resource, `${field}.resource`, errors);
    else errors.invalid(field, "", "resource or service backend is required");
    return;
  }
  const { name, port } = b.service;
  if (!name) errors.required(`${field}.service.name`);
  else errors.invalidEach(`${field}.service.name`, name, serviceNameErrors(name, errors.gates));
  if (port?.name && port.number)
    errors.invalid(field, "", "cannot set both port name & port number");
  else if (port?.name) validatePortNumOrName(port.name, `${field}.service.port.name`, errors);
  else if (port?.number) errors.checkPort(`${field}.service.port.number`, port.number);
  else errors.required(field, "port name or number is required");
}

const invalidPathSequences = ["//", "/./", "/../", "%2f", "%2F"];

function validatePath(p: networking.HTTPIngressPath, field: string, errors: Errors): void {
  const { pathType, path: text = "" } = p;
  if (pathType === undefined || pathType === null)
    return errors.required(`${field}.pathType`, "pathType must be specified");
  if (!["Exact", "Prefix", "ImplementationSpecific"].includes(pathType))
    errors.notSupported(`${field}.pathType`, pathType, [
      "Exact",
      "ImplementationSpecific",
      "Prefix",
    ]);
  const strict = pathType === "Exact" || pathType === "Prefix";
  if ((strict || (text && pathType === "ImplementationSpecific")) && !text.startsWith("/"))
    errors.invalid(`${field}.path`, text, "must be an absolute path");
  if (strict) {
    for (const part of invalidPathSequences)
      if (text.includes(part)) errors.invalid(`${field}.path`, text, `must not contain '${part}'`);
    for (const end of ["/..", "/."])
      if (text.endsWith(end)) errors.invalid(`${field}.path`, text, `cannot end with '${end}'`);
  }
  validateBackend(p.backend ?? {}, `${field}.backend`, errors);
}

const WILDCARD =
  "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, which must consist of lower case alphanumeric characters, '-' or '.' and end with an alphanumeric character (e.g. '*.example.com', regex used for validation is '\\*\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";

/** A TLS host may be an IP address, but a rule's host may not. */
function validateHost(name: string, field: string, errors: Errors, allowsIP = false): void {
  if (!allowsIP && isAddress(name))
    errors.invalid(field, name, "must be a DNS name, not an IP address");
  else if (!name.includes("*")) errors.invalidEach(field, name, dns1123Subdomain(name));
  else if (dns1123Subdomain(name.replace(/^\*\./, "")).length > 0)
    errors.invalid(field, name, WILDCARD);
}

export const ingress: Rules<networking.Ingress> = {
  collection: "ingress",
  generation: ["spec"],
  validate({ metadata, spec = {}, status }, errors, old, subresource) {
    if (subresource === "status") return validateLoadBalancerStatus(status, errors);
    const classAnnotation = metadata.annotations?.["kubernetes.io/ingress.class"];
    if (
      !old &&
      classAnnotation !== undefined &&
      spec.ingressClassName !== undefined &&
      classAnnotation !== spec.ingressClassName
    )
      errors.invalid(
        "annotations.kubernetes.io/ingress.class",
        classAnnotation,
        "must match `ingressClassName` when both are specified",
      );
    if (!spec.rules?.length && !spec.defaultBackend)
      errors.invalid(
        "spec",
        spec.rules ?? [],
        "either `defaultBackend` or `rules` must be specified",
      );
    if (spec.defaultBackend) validateBackend(spec.defaultBackend, "spec.defaultBackend", errors);
    (spec.rules ?? []).forEach((rule, i) => {
      const at = `spec.rules[${i}]`;
      if (rule.host) validateHost(rule.host, `${at}.host`, errors);
      if (rule.http && !rule.http.paths?.length) errors.required(`${at}.http.paths`);
      (rule.http?.paths ?? []).forEach((p, j) => validatePath(p, `${at}.http.paths[${j}]`, errors));
    });
    (spec.tls ?? []).forEach(({ hosts = [], secretName: secret }, i) => {
      hosts.forEach((name, j) => validateHost(name, `spec.tls[${i}].hosts[${j}]`, errors, true));
      if (secret) errors.invalidEach(`spec.tls[${i}].secretName`, secret, dns1123Subdomain(secret));
    });
    if (spec.ingressClassName !== undefined)
      errors.invalidEach(
        "spec.ingressClassName",
        spec.ingressClassName,
        dns1123Subdomain(spec.ingressClassName),
      );
  },
  warnings: ({ metadata, spec }, old) =>
    !old &&
    metadata.annotations?.["kubernetes.io/ingress.class"] !== undefined &&
    spec?.ingressClassName === undefined
      ? [
          `annotation "kubernetes.io/ingress.class" is deprecated, please use 'spec.ingressClassName' instead`,
        ]
      : [],
  statusWarnings: ({ status }) =>
    status?.loadBalancer?.ingress?.flatMap(({ ip = "" }, i) =>
      ipWarnings(`${INGRESS_FIELD}[${i}]`, ip),
    ) ?? [],
  table: {
    columns: [nameColumn, text("Class"), text("Hosts"), text("Address"), text("Ports"), ageColumn],
    cells(i) {
      const { rules = [] } = i.spec;
      const hosts = rules.flatMap(({ host }) => host || []);
      return [
        name(i),
        i.spec.ingressClassName ?? "<none>",
        listWithMore(hosts, rules.length) || "*",
        loadBalancerAddresses(i.status?.loadBalancer?.ingress).join(","),
        i.spec.tls?.length ? "80, 443" : "80",
        age(i),
      ];
    },
  },
};
