import { deepEqual } from "../../equal.ts";
import type * as networking from "../../gen/networking/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { isCIDR, isDualStack, validateCanonicalCIDR } from "../../validation/addresses.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";

export const serviceCidr: Rules<networking.ServiceCIDR> = {
  storageVersion: "v1beta1",
  storageVersionUntil: "1.34",
  statusUpdatePreserves: "metadata",
  /** Existing CIDRs are immutable, but one of the other IP family can be added. */
  validate({ spec }, errors, old) {
    const [cidrs, oldCidrs] = [spec?.cidrs ?? [], old?.spec?.cidrs ?? []];
    if (!cidrs.length) errors.required("spec.cidrs", "at least one CIDR required");
    if (cidrs.length > 2) errors.invalid("spec.cidrs", spec, "may only hold up to 2 values");
    else cidrs.forEach((cidr, i) => validateCanonicalCIDR(cidr, `spec.cidrs[${i}]`, errors));
    if (cidrs.length === 2 && cidrs.every(isCIDR) && !isDualStack(cidrs))
      errors.invalid(
        "spec.cidrs",
        cidrs,
        "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64",
      );
    if (!old || (oldCidrs.length === cidrs.length && deepEqual(cidrs, oldCidrs))) return;
    if (oldCidrs.length === cidrs.length || (oldCidrs.length === 1 && cidrs.length === 2)) {
      oldCidrs.forEach((cidr, i) => {
        if (cidrs[i] !== cidr) errors.invalid(`spec.cidrs[${i}]`, cidrs[i], IMMUTABLE);
      });
    } else errors.invalid("spec.cidrs", cidrs, IMMUTABLE);
  },
  table: {
    columns: [nameColumn, text("CIDRs"), ageColumn],
    cells: (c) => [name(c), (c.spec.cidrs ?? []).join(","), age(c)],
  },
};
