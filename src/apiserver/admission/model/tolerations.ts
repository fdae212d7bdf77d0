// Compares and merges tolerations (k8s.io/kubernetes/pkg/util/tolerations).
import type { Toleration } from "../../../api/gen/core/v1.ts";

const isSame = (a: Toleration, b: Toleration): boolean =>
  a.tolerationSeconds === b.tolerationSeconds &&
  (["key", "operator", "value", "effect"] as const).every(
    (field) => (a[field] ?? "") === (b[field] ?? ""),
  );

/** Whether `wide` tolerates all that `narrow` does, for at least as long. */
export function covers(wide: Toleration, narrow: Toleration): boolean {
  if (isSame(wide, narrow)) return true;
  const isAnyValue = wide.operator === "Exists";
  const hasKey = wide.key ? wide.key === narrow.key : isAnyValue || !narrow.key;
  const hasEffect = !wide.effect || wide.effect === narrow.effect;
  const seconds = wide.effect === "NoExecute" ? wide.tolerationSeconds : undefined;
  const lasts = (narrow.tolerationSeconds ?? Infinity) <= (seconds ?? Infinity);
  // As upstream, only an operator that is spelled out counts as Equal in `narrow`.
  const hasValue =
    (wide.operator || "Equal") === "Equal" &&
    narrow.operator === "Equal" &&
    (wide.value ?? "") === (narrow.value ?? "");
  return hasKey && hasEffect && lasts && (isAnyValue || hasValue);
}

/** Joins two lists, without the tolerations that another one covers. */
export function mergeTolerations(
  own: readonly Toleration[] = [],
  added: readonly Toleration[] = [],
): Toleration[] {
  const all = [...own, ...added];
  // Only a toleration with the same key, or with none, can cover another.
  const byKey = Map.groupBy(all.entries(), ([, { key }]) => key ?? "");
  const isCovered = (one: Toleration, index: number): boolean =>
    [byKey.get(one.key ?? ""), byKey.get("")].some((candidates) =>
      candidates?.some(([i, other]) => covers(other, one) && (i < index || !isSame(other, one))),
    );
  return all.filter((one, index) => !isCovered(one, index)).map((one) => ({ ...one }));
}
