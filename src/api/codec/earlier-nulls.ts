// Fields that earlier Kubernetes versions write as null where later ones omit them. Objects are
// stored without the nulls: in a pod template, they would be a change after an upgrade, and start a
// rollout.
import { type MessageSchema, reachableMessages } from "../schema.ts";
import { existsIn, type KubernetesVersion } from "../version.ts";

type Json = Record<string, unknown>;

/** By message: the field, and the version that began to omit it. */
const nullFields: Readonly<Record<string, readonly [field: string, until: KubernetesVersion]>> = {
  "k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta": ["creationTimestamp", "1.34"],
  "k8s.io.api.resource.v1.ResourceSliceSpec": ["devices", "1.35"],
  "k8s.io.api.resource.v1beta1.ResourceSliceSpec": ["devices", "1.35"],
};

/** The versions that write such nulls. */
export const writesNulls = (version: KubernetesVersion): boolean =>
  version === "1.33" || version === "1.34";

const affected = new WeakMap<MessageSchema, boolean>();

function hasNullFields(schema: MessageSchema): boolean {
  if (!affected.has(schema))
    affected.set(
      schema,
      reachableMessages(schema)
        .values()
        .some(({ name }) => name in nullFields),
    );
  return affected.get(schema)!;
}

/** Returns the object with the nulls of a version. Copies only the parts that change. */
export function withEarlierNulls<T extends object>(
  version: KubernetesVersion,
  schema: MessageSchema,
  object: T,
): T {
  const [own, until] = nullFields[schema.name] ?? [];
  let result = object as Json;
  if (own && result[own] === undefined && existsIn(version, { until }))
    result = { ...result, [own]: null };
  for (const { json, message, list, map } of schema.jsonFields) {
    const value = result[json];
    if (!value || map || message?.json !== "OBJECT" || !hasNullFields(message)) continue;
    const before = (list ? value : [value]) as object[];
    const after = before.map((inner) => withEarlierNulls(version, message, inner));
    if (after.some((inner, i) => inner !== before[i]))
      result = { ...result, [json]: list ? after : after[0] };
  }
  return result as T;
}
