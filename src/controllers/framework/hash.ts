// Computes the pod-template-hash, and compares templates without it.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { safeEncode } from "../../api/rules/generated-names.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";

export const TEMPLATE_HASH_LABEL = "pod-template-hash";

const canonicalCache = new WeakMap<object, string>();

/**
 * Canonical JSON: keys are sorted and empty values omitted, so that equivalent templates are equal.
 */
function canonical(value: unknown): string | undefined {
  if (value === null || value === undefined) return undefined;
  if (typeof value !== "object") return stringifyJson(value);
  if (Array.isArray(value))
    return value.length === 0
      ? undefined
      : `[${value.map((v) => canonical(v) ?? "null").join(",")}]`;
  const members: string[] = [];
  for (const key of Object.keys(value).sort()) {
    const text = canonical((value as Record<string, unknown>)[key]);
    if (text !== undefined) members.push(`${JSON.stringify(key)}:${text}`);
  }
  // Keep empty objects, because some have a meaning, such as `emptyDir: {}`.
  return `{${members.join(",")}}`;
}

function templateText(template: coreV1.PodTemplateSpec): string {
  let text = canonicalCache.get(template);
  if (text === undefined) {
    const { [TEMPLATE_HASH_LABEL]: _, ...labels } = template.metadata?.labels ?? {};
    text = canonical({ ...template, metadata: { ...template.metadata, labels } }) ?? "";
    if (Object.isFrozen(template)) canonicalCache.set(template, text);
  }
  return text;
}

/** Whether two templates are the same, whatever their pod-template-hash. */
export function equalIgnoreHash(
  a: coreV1.PodTemplateSpec | undefined,
  b: coreV1.PodTemplateSpec | undefined,
): boolean {
  return a === b || (a !== undefined && b !== undefined && templateText(a) === templateText(b));
}

/**
 * Hashes a pod template. `collisions` is the owner's `status.collisionCount`: incrementing it
 * resolves a hash collision.
 */
export function computeHash(
  template: coreV1.PodTemplateSpec,
  collisions: number | undefined,
): string {
  return safeEncode(
    String(fnv32a(templateText(template) + (collisions === undefined ? "" : `#${collisions}`))),
  );
}
