import { deepEqual } from "../../equal.ts";
import type * as networking from "../../gen/networking/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { isDualStack, isRange, validateCanonicalCIDR } from "../../validation/addresses.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";

export const serviceCidr: Rules<networking.ServiceCIDR> = {
  statusKeeps: "metadata",
  /** Existing CIDRs are immutable, but one of the other IP family can be added. */
  validate({ spec }, errors, old) {
    const [now, before] = [spec?.cidrs ?? [], old?.spec?.cidrs ?? []];
    if (!now.length) errors.required("spec.cidrs", "at least one CIDR required");
    if (now.length > 2) errors.invalid("spec.cidrs", spec, "may only hold up to 2 values");
    else now.forEach((cidr, i) => validateCanonicalCIDR(cidr, `spec.cidrs[${i}]`, errors));
    if (now.length === 2 && now.every(isRange) && !isDualStack(now))
      errors.invalid("spec.cidrs", now, "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64");
    if (!old || (before.length === now.length && deepEqual(now, before))) return;
    if (before.length === now.length || (before.length === 1 && now.length === 2)) {
      before.forEach((cidr, i) => {
        if (now[i] !== cidr) errors.invalid(`spec.cidrs[${i}]`, now[i], IMMUTABLE);
      });
    } else errors.invalid("spec.cidrs", now, IMMUTABLE);
  },
  table: {
    columns: [nameColumn, text("CIDRs"), ageColumn],
    cells: (c) => [name(c), (c.spec.cidrs ?? []).join(","), age(c)],
  },
};
