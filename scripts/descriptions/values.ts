// Finds the allowed values of enum fields. Fields share enum types, but may accept only a part: a
// StorageClass has no reclaim policy Recycle.
import { FeatureGates } from "../../src/api/features/gates.ts";
import type { Kind } from "../../src/api/kinds/model/kind.ts";
import type { KubeObject } from "../../src/api/object.ts";
import { enumOf } from "../../src/api/openapi/annotations.ts";
import { validate } from "../../src/api/validation/mod.ts";
import { kubernetesVersions } from "../../src/api/version.ts";
import { keyOf, objectWith, type Path, placesIn, wrap } from "./samples.ts";

const gates = new FeatureGates({ AllAlpha: true, AllBeta: true }, kubernetesVersions.at(-1)!);

function isSupported(kind: Kind, path: Path, value: string): boolean {
  const object = objectWith(kind, [[path, wrap(path.at(-1)!, value)]]);
  object.metadata ??= {};
  kind.defaults?.(object, gates);
  const errors = validate(kind, object as unknown as KubeObject, undefined, "", gates);
  return !errors.some(
    ({ field, message }) =>
      field.includes(path.at(-1)!.json) && message.startsWith(`Unsupported value: "${value}"`),
  );
}

/** The sorted values of each enum field that some kind accepts, by the key of its description. */
export function findValues(kinds: readonly Kind[]): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const kind of kinds)
    for (const { path, message } of placesIn(kind.schema, []))
      for (const field of message.jsonFields) {
        const key = keyOf(message, field);
        const owner = key.slice(0, -field.json.length - 1);
        const known = found.get(key) ?? [];
        const values = enumOf(owner, field, gates.version)?.filter(
          (value) => known.includes(value) || isSupported(kind, [...path, field], value),
        );
        if (values) found.set(key, values);
      }
  return found;
}
