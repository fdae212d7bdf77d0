// Charges a write to a quota, and checks its limits
// (k8s.io/apiserver/pkg/admission/plugin/resourcequota).
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { formatQuantity, parseQuantity, sumOf } from "../../../api/quantity.ts";
import { type Evaluator, inScopes } from "../../../api/rules/quota/mod.ts";
import type { Quantities } from "../../../api/rules/resources.ts";

export interface QuotaRequest {
  readonly evaluator: Evaluator;
  readonly object: KubeObject;
  /** The stored object; absent on create. */
  readonly old?: KubeObject;
  readonly subresource?: string;
  /** Milliseconds since the epoch. */
  readonly now: number;
}

/** The write would exceed a quota. */
export class QuotaExceeded extends Error {
  override name = "QuotaExceeded";
}

const formatUsage = (names: readonly string[], value: (name: string) => string): string =>
  names.map((name) => `${name}=${value(name)}`).join(",");

/**
 * The usage including the write, or undefined if the quota does not apply. Throws QuotaExceeded.
 */
export function charge(
  { metadata, spec, status }: core.ResourceQuota,
  write: QuotaRequest,
): Record<string, string> | undefined {
  const { evaluator, object, old, subresource, now } = write;
  const { hard = {}, used = {} } = status ?? {};
  const names = Object.keys(hard).filter(evaluator.matchesResourceName).sort();
  if (names.length === 0 || !inScopes(evaluator, spec, object)) return undefined;
  const missing = evaluator.checkConstraints?.(names, object);
  if (missing) throw new QuotaExceeded(`failed quota: ${metadata.name}: ${missing}`);
  if (names.some((name) => used[name] === undefined))
    throw new QuotaExceeded(
      `status unknown for quota: ${metadata.name}, resources: ${names.join(",")}`,
    );

  const before = old && inScopes(evaluator, spec, old) ? evaluator.usage(old, now) : undefined;
  const added = usageIncrease(evaluator.usage(object, now), before);
  const increased = names.filter((name) => added.has(name));
  if (increased.length === 0) return undefined;
  const next = new Map(
    increased.map((name) => [name, sumOf(parseQuantity(used[name]!), added.get(name)!)]),
  );
  const exceeded =
    subresource === "status"
      ? []
      : increased.filter((name) => next.get(name)!.nano > parseQuantity(hard[name]!).nano);
  if (exceeded.length > 0) {
    const requested = formatUsage(exceeded, (name) => formatQuantity(added.get(name)!));
    const [usedText, limitedText] = [
      formatUsage(exceeded, (name) => used[name]!),
      formatUsage(exceeded, (name) => hard[name]!),
    ];
    throw new QuotaExceeded(
      `exceeded quota: ${metadata.name}, requested: ${requested}, used: ${usedText}, limited: ${limitedText}`,
    );
  }
  return {
    ...used,
    ...Object.fromEntries([...next].map(([name, quantity]) => [name, formatQuantity(quantity)])),
  };
}

/** Whether a write uses more of any resource than the stored object does. */
export const consumesMore = ({ evaluator, object, old, now }: QuotaRequest): boolean =>
  usageIncrease(evaluator.usage(object, now), old && evaluator.usage(old, now)).size > 0;

/** The increase in usage. Decreases are left to the quota controller. */
function usageIncrease(usage: Quantities, before: Quantities | undefined): Quantities {
  const added: Quantities = new Map();
  for (const [name, quantity] of usage) {
    if (quantity.nano < 0n)
      throw new QuotaExceeded(`quota usage is negative for resource(s): ${name}`);
    const was = before?.get(name);
    const rest = was ? { ...quantity, nano: quantity.nano - was.nano } : quantity;
    if (rest.nano > 0n) added.set(name, rest);
  }
  return added;
}
