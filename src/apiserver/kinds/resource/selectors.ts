// Whether the expressions that select devices mean something. Most clusters have
// none, and do without CEL.
import { deepEqual } from "../../../api/equal.ts";
import type * as resource from "../../../api/gen/resource/v1.ts";
import type { FieldError } from "../../../api/status.ts";
import { Errors } from "../../../api/validation/errors.ts";

type Selectors = readonly resource.DeviceSelector[] | undefined;
/** Selectors, and where they stand. */
export type Placed = readonly (readonly [list: Selectors, field: string])[];

/** @param before the same of the stored object: what has not changed was good once */
export function checkSelectors(now: Placed, before: Placed = []): readonly FieldError[] | Promise<readonly FieldError[]> {
  const fresh = now.filter(([list, field]) => list?.length && !before.some(([old, at]) => at === field && deepEqual(old, list)));
  return fresh.length ? compileAll(fresh) : [];
}

async function compileAll(placed: Placed): Promise<readonly FieldError[]> {
  const { compileSelector, isTooCostly } = await import("../../../api/cel/devices.ts");
  const errors = new Errors();
  for (const [list, field] of placed)
    (list ?? []).forEach(({ cel }, i) => {
      if (!cel) return;
      const at = `${field}[${i}].cel.expression`;
      const compiled = compileSelector(cel.expression);
      if ("error" in compiled) errors.invalid(at, cel.expression, compiled.error);
      else if (isTooCostly(compiled)) errors.forbidden(at, "too complex, exceeds cost limit");
    });
  return errors.list;
}

/** Of the requests of a claim. One that has both forms is invalid anyway. */
export const selectorsOf = (claim: resource.DeviceClaim | undefined, field: string): Placed =>
  (claim?.requests ?? []).flatMap(({ exactly, firstAvailable = [] }, i) =>
    exactly && firstAvailable.length > 0
      ? []
      : [
          [exactly?.selectors, `${field}.requests[${i}].exactly.selectors`] as const,
          ...firstAvailable.map(({ selectors }, j) => [selectors, `${field}.requests[${i}].firstAvailable[${j}].selectors`] as const),
        ],
  );
