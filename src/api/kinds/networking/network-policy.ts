import type * as networking from "../../gen/networking/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { isSubnetOf, type Network, parseNetwork } from "../../rules/ip.ts";
import { formatLabelSelector } from "../../rules/selectors.ts";
import { isCIDR, validateCIDR } from "../../validation/addresses.ts";
import { validatePortNumOrName } from "../../validation/container.ts";
import type { Errors } from "../../validation/errors.ts";
import { validateLabelSelector } from "../../validation/meta.ts";
import { cidrWarnings } from "../../warnings/addresses.ts";
import type { Rules } from "../model/kind.ts";

type Spec = networking.NetworkPolicySpec;

/** Yields every ingress and egress peer with its field path, such as "spec.ingress[0].from[1]". */
function* peersOf({
  ingress = [],
  egress = [],
}: Spec): Generator<[field: string, peer: networking.NetworkPolicyPeer]> {
  for (const [i, { from = [] }] of ingress.entries())
    for (const [j, peer] of from.entries()) yield [`spec.ingress[${i}].from[${j}]`, peer];
  for (const [i, { to = [] }] of egress.entries())
    for (const [j, peer] of to.entries()) yield [`spec.egress[${i}].to[${j}]`, peer];
}

const cidrsOf = (spec: Spec) =>
  Array.from(peersOf(spec), ([, { ipBlock }]) =>
    ipBlock ? [ipBlock.cidr, ...(ipBlock.except ?? [])] : [],
  ).flat();

const isStrictSubnetOf = (inner: Network, outer: Network) =>
  isSubnetOf(inner, outer) && inner.prefix > outer.prefix;

/** @param storedCidrs the stored policy's CIDRs, which are not validated again */
function validateIpBlock(
  { cidr, except = [] }: networking.IPBlock,
  field: string,
  storedCidrs: ReadonlySet<string>,
  errors: Errors,
): void {
  if (!cidr) return errors.required(`${field}.cidr`);
  const check = (text: string, at: string) => {
    if (!storedCidrs.has(text)) validateCIDR(text, at, errors);
  };
  check(cidr, `${field}.cidr`);
  if (!isCIDR(cidr)) return;
  except.forEach((text, i) => {
    const at = `${field}.except[${i}]`;
    check(text, at);
    if (isCIDR(text) && !isStrictSubnetOf(parseNetwork(text), parseNetwork(cidr)))
      errors.invalid(at, text, "must be a strict subset of `cidr`");
  });
}

function validatePort(
  { protocol, port, endPort }: networking.NetworkPolicyPort,
  field: string,
  errors: Errors,
): void {
  if (protocol !== undefined && !["TCP", "UDP", "SCTP"].includes(protocol))
    errors.notSupported(`${field}.protocol`, protocol, ["TCP", "UDP", "SCTP"], true);
  if (port === undefined) {
    if (endPort !== undefined)
      errors.invalid(
        `${field}.endPort`,
        endPort,
        "may not be specified when `port` is not specified",
      );
    return;
  }
  validatePortNumOrName(port, `${field}.port`, errors);
  if (endPort === undefined) return;
  if (typeof port === "string")
    return errors.invalid(
      `${field}.endPort`,
      endPort,
      "may not be specified when `port` is non-numeric",
    );
  if (endPort < port)
    errors.invalid(
      `${field}.endPort`,
      errors.gates.has("EndPortErrorValue") ? endPort : port,
      "must be greater than or equal to `port`",
    );
  errors.checkPort(`${field}.endPort`, endPort);
}

export const networkPolicy: Rules<networking.NetworkPolicy> = {
  bumpGenerationOnEmptyValue: true,
  generation: ["spec"],
  defaults(p) {
    const spec = p.spec;
    if (!spec.policyTypes?.length)
      spec.policyTypes = spec.egress?.length ? ["Ingress", "Egress"] : ["Ingress"];
    for (const rule of [...(spec.ingress ?? []), ...(spec.egress ?? [])])
      for (const port of rule.ports ?? []) port.protocol ??= "TCP";
  },
  validate({ spec }, errors, old) {
    validateLabelSelector(spec.podSelector, "spec.podSelector", errors);
    for (const direction of ["ingress", "egress"] as const)
      (spec[direction] ?? []).forEach(({ ports = [] }, i) => {
        ports.forEach((p, j) => validatePort(p, `spec.${direction}[${i}].ports[${j}]`, errors));
      });
    const storedCidrs = new Set(old ? cidrsOf(old.spec) : []);
    for (const [field, peer] of peersOf(spec)) {
      validateLabelSelector(peer.podSelector, `${field}.podSelector`, errors);
      validateLabelSelector(peer.namespaceSelector, `${field}.namespaceSelector`, errors);
      if (peer.ipBlock) validateIpBlock(peer.ipBlock, `${field}.ipBlock`, storedCidrs, errors);
      const hasSelector = peer.podSelector !== undefined || peer.namespaceSelector !== undefined;
      if (!hasSelector && !peer.ipBlock) errors.required(field, "must specify a peer");
      else if (hasSelector && peer.ipBlock)
        errors.forbidden(field, "may not specify both ipBlock and another peer");
    }
    const types = spec.policyTypes ?? [];
    if (types.length > 2)
      return errors.invalid("spec.policyTypes", types, "may not specify more than two policyTypes");
    types.forEach((type, i) => {
      if (!["Ingress", "Egress"].includes(type))
        errors.notSupported(`spec.policyTypes[${i}]`, type, ["Ingress", "Egress"], true);
    });
  },
  warnings: ({ spec }) =>
    Array.from(peersOf(spec ?? {}), ([field, { ipBlock: block }]) =>
      block
        ? [
            ...cidrWarnings(`${field}.ipBlock.cidr`, block.cidr),
            ...(block.except ?? []).flatMap((text, i) =>
              cidrWarnings(`${field}.ipBlock.except[${i}]`, text),
            ),
          ]
        : [],
    ).flat(),
  table: {
    columns: [nameColumn, text("Pod-Selector"), ageColumn],
    cells: (p) => [name(p), formatLabelSelector(p.spec.podSelector), age(p)],
  },
};
