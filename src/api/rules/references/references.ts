// Reads the references of one object. It need not be valid: a field of the wrong type is skipped.
import type { KubeObject } from "../../object.ts";
import {
  CONTAINERS,
  clusterScopedKinds,
  type Need,
  type ReferenceField,
  referenceAnnotations,
  referenceFields,
} from "./fields.ts";
import { groupKindOf, type ObjectRef, podTemplateOf } from "./objects.ts";

export interface Reference {
  readonly source: KubeObject;
  /** Such as "spec.rules[0].http.paths[1].backend.service". */
  readonly field: string;
  readonly target: ObjectRef;
  readonly need: Need;
  /** The keys that are read from a ConfigMap or a Secret. Without any, all are. */
  readonly keys: readonly string[];
  /** The keys that containers mount with `subPath`. A missing one becomes an empty directory. */
  readonly subPaths: readonly string[];
  /** The name or the number of a Service's port. */
  readonly port?: string | number | undefined;
}

type Struct = Readonly<Record<string, unknown>>;

interface Found {
  readonly field: string;
  readonly value: unknown;
  readonly parent: Struct;
}

const asStruct = (value: unknown): Struct => (typeof value === "object" && (value as Struct)) || {};
const asText = (value: unknown): string | undefined =>
  typeof value === "string" ? value : undefined;

/** The values at a path, in the syntax of a `ReferenceField`. */
export function valuesAt(root: unknown, path: string): Found[] {
  let level: Found[] = [{ field: "", value: root, parent: {} }];
  for (const segment of path.split(".")) {
    const next: Found[] = [];
    for (const found of level)
      for (const key of segment.split("|")) {
        const parent = asStruct(found.value);
        const value = parent[key];
        if (value === undefined || value === null) continue;
        const field = found.field ? `${found.field}.${key}` : key;
        if (!Array.isArray(value)) next.push({ field, value, parent });
        else
          next.push(...value.map((item, i) => ({ field: `${field}[${i}]`, value: item, parent })));
      }
    if (next.length === 0) return next;
    level = next;
  }
  return level;
}

export const textsAt = (root: unknown, path: string): string[] =>
  valuesAt(root, path).flatMap(({ value }) => asText(value) || []);

function targetOf(source: KubeObject, value: unknown, groupKind: string): ObjectRef | undefined {
  const struct = asStruct(value);
  const [defaultGroup = "", defaultKind] = groupKind.split("/");
  const name = asText(value) ?? asText(struct.secretName ?? struct.name);
  const kind = asText(struct.kind) || defaultKind;
  // Users and groups are no objects, and "*" is every ServiceAccount.
  if (!name || !kind || name === "*" || kind === "User" || kind === "Group") return undefined;
  const ofVersion = asText(struct.apiVersion)?.replace(/\/?[^/]*$/, "");
  const group = asText(struct.group) ?? (asText(struct.apiGroup) || ofVersion || defaultGroup);
  const namespace =
    asText(struct.namespace ?? struct.secretNamespace) || source.metadata.namespace || undefined;
  return { group, kind, namespace: clusterScopedKinds.has(kind) ? undefined : namespace, name };
}

function subPathsOf(source: KubeObject, { field, parent: volume }: Found): string[] {
  if (!/volumes\[\d+\]\.(configMap|secret)$/.test(field)) return [];
  return valuesAt(podTemplateOf(source), `spec.${CONTAINERS}.volumeMounts.subPath`)
    .filter(({ parent: mount }) => mount.name === volume.name)
    .flatMap(({ value }) => asText(value)?.replace(/^\.(\/|$)|^\.\.data\/?|\/$/g, "") || []);
}

function referenceAt(
  source: KubeObject,
  found: Found,
  [, groupKind, need]: ReferenceField,
): Reference[] {
  const target = targetOf(source, found.value, groupKind);
  if (!target) return [];
  const struct = asStruct(found.value);
  const keys = [...textsAt(struct, "key"), ...textsAt(struct, "items.key")];
  const { name, number } = asStruct(struct.port);
  const port = target.kind === "Service" ? name || number || struct.port : undefined;
  return [
    {
      source,
      field: found.field,
      target,
      need: struct.optional === true ? "nothing" : need,
      keys,
      subPaths: keys.length > 0 ? [] : subPathsOf(source, found),
      port: typeof port === "number" ? port : asText(port),
    },
  ];
}

function inAnnotation(
  source: KubeObject,
  holder: unknown,
  prefix: string,
  groupKind: string,
): Reference[] {
  const row = referenceAnnotations[groupKind];
  if (!row) return [];
  const parent = asStruct(asStruct(asStruct(holder).metadata).annotations);
  const field = `${prefix}metadata.annotations[${row[0]}]`;
  return referenceAt(source, { field, value: parent[row[0]], parent }, row);
}

/** The references by name, including that to the object's namespace. */
export function referencesOf(source: KubeObject): Reference[] {
  const groupKind = groupKindOf(source);
  const rows: ReferenceField[] = [
    ["metadata.namespace", "/Namespace", "start"],
    ...(referenceFields[groupKind] ?? []),
  ];
  const claims =
    groupKind === "apps/StatefulSet" ? valuesAt(source, "spec.volumeClaimTemplates") : [];
  // A StatefulSet's claim template replaces a volume of the same name.
  const claimNames = claims.flatMap(({ value }) => textsAt(value, "metadata.name"));
  const replaced = valuesAt(source, "spec.template.spec.volumes").filter(({ value }) =>
    claimNames.includes(asStruct(value).name as string),
  );
  const isIgnored = ({ field, parent }: Found): boolean =>
    replaced.some((volume) => field.startsWith(volume.field)) ||
    (field.endsWith(".serviceAccount") && Boolean(parent.serviceAccountName));
  return [
    ...rows.flatMap((row) =>
      valuesAt(source, row[0]).flatMap((found) =>
        isIgnored(found) ? [] : referenceAt(source, found, row),
      ),
    ),
    ...inAnnotation(source, source, "", groupKind),
    ...claims.flatMap(({ field, value }) =>
      inAnnotation(source, value, `${field}.`, "/PersistentVolumeClaim"),
    ),
  ];
}
