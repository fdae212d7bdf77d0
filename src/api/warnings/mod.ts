// Warnings for objects that are valid but probably mistaken. Start at `warningsOf`.
import type { FeatureGates } from "../features/gates.ts";
import type { Kind } from "../kinds/model/kind.ts";
import type { KubeObject } from "../object.ts";
import { podWarnings } from "./pod.ts";

/** The paths at which kinds have a pod template. */
const templatePaths = ["spec.template", "spec.jobTemplate.spec.template", "template"];

function templateField(object: KubeObject): string {
  const has = (path: string) =>
    path
      .split(".")
      .reduce<unknown>((o, key) => (o as Record<string, unknown> | undefined)?.[key], object);
  return templatePaths.find(has) ?? "";
}

/** The warnings for creating, updating or scaling an object. */
export function warningsOf(
  kind: Kind,
  object: KubeObject,
  old: KubeObject | undefined,
  gates: FeatureGates,
): string[] {
  const kindWarnings = kind.warnings?.(object, old, gates) ?? [];
  const generationOf =
    kind.templateGeneration ?? (({ metadata }: KubeObject) => metadata.generation);
  // Template warnings are repeated only if the generation changes.
  const template =
    !old || generationOf(object) !== generationOf(old) ? kind.podTemplate?.(object) : undefined;
  return template
    ? [
        ...kindWarnings,
        ...podWarnings(template.spec, template.metadata, `${templateField(object)}.`),
      ]
    : [...kindWarnings];
}
