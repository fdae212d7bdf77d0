// Finds the differences between what two API servers have shown.
import { isObject } from "../../../src/api/equal.ts";
import { type Difference, Findings } from "../findings.ts";
import { isAccepted } from "./accepted.ts";
import type { Side } from "./side.ts";

/** Texts that differ by chance, and what replaces them. */
const arbitrary: readonly (readonly [RegExp, string])[] = [
  [/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, "UID"],
  [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME"],
  [/"resourceVersion":"\d+"/g, '"resourceVersion":"1"'],
  [/eyJ[\w-]+\.[\w-]+\.[\w-]*/g, "JWT"],
  [/127\.0\.0\.1:\d+/g, "ADDRESS"],
  [/Key: \/(ours|upstream)\//g, "Key: /"],
  [/threshold: \d+/g, "threshold: SECONDS"],
];

function normalized(value: unknown): unknown {
  // Upstream annotates the audit events of slow requests.
  let text = JSON.stringify(value, (key, inner) =>
    key === "managedFields" || key.startsWith("apiserver.latency.k8s.io/") ? undefined : inner,
  );
  for (const [pattern, replacement] of arbitrary) text = text.replace(pattern, replacement);
  return JSON.parse(text);
}

function* walk(path: string, ours: unknown, upstream: unknown): Generator<Difference> {
  if (Bun.deepEquals(ours, upstream)) return;
  const areLists = Array.isArray(ours) && Array.isArray(upstream);
  if (areLists && ours.length === upstream.length)
    for (const [i, item] of ours.entries()) yield* walk(`${path}[${i}]`, item, upstream[i]);
  else if (isObject(ours) && isObject(upstream))
    for (const key of Object.keys({ ...ours, ...upstream }))
      yield* walk(path ? `${path}.${key}` : key, ours[key], upstream[key]);
  else yield { path, ours, upstream };
}

/** Prints the differences that are not accepted, and returns a line for each kind. */
export function differencesBetween(
  ours: Side["observations"],
  upstream: Side["observations"],
): string[] {
  const findings = new Findings();
  for (const name of new Set([...ours.keys(), ...upstream.keys()])) {
    const all = walk("", normalized(ours.get(name) ?? {}), normalized(upstream.get(name) ?? {}));
    findings.add(name, name, [...all.filter((one) => !isAccepted(name, one))]);
  }
  return findings.summary();
}
