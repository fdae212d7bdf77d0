// Calico has two API groups for the same kinds: projectcalico.org/v3, which its documentation
// uses, and crd.projectcalico.org/v1, in which most installations store them.
import type { KubeObject } from "../object.ts";

export const CALICO_V3_GROUP = "projectcalico.org";
export const CALICO_V1_GROUP = "crd.projectcalico.org";
export const CRD_V1 = `${CALICO_V1_GROUP}/v1`;

/**
 * If a projectcalico.org/v3 CRD has this annotation, the API server also serves its objects as
 * crd.projectcalico.org/v1.
 */
export const ALSO_SERVED_AS_ANNOTATION = "kubun.dev/also-served-as";
/**
 * The API server sets this annotation on a CRD whose objects are shared by both Calico groups. The
 * value is the storage group.
 */
export const STORAGE_GROUP_ANNOTATION = "kubun.dev/stored-in";
/**
 * Marks an unsupported field when used as its description in a CRD schema. The API server accepts
 * such a field with a warning.
 */
export const IGNORED_FIELD_DESCRIPTION = "Has no effect in kubun.";

/** Holds the labels and annotations of an object that upstream's clients wrote to the v1 group. */
const METADATA = "projectcalico.org/metadata";

const renamed = [
  ["IPAMConfiguration", "IPAMConfig"],
  ["ipamconfigurations", "ipamconfigs"],
] as const;

/** Translates a kind or plural of either group to its name in `group`. */
export const nameInCalicoGroup = (group: string, name: string): string =>
  renamed.find((names) => (names as readonly string[]).includes(name))?.[
    group === CALICO_V1_GROUP ? 1 : 0
  ] ?? name;

/**
 * The name of the other group's CRD for the same kind; undefined for a CRD that is not Calico's.
 */
export function crdNameInOtherGroup(name: string): string | undefined {
  const at = name.indexOf(".");
  const group = name.slice(at + 1);
  const other =
    group === CALICO_V3_GROUP
      ? CALICO_V1_GROUP
      : group === CALICO_V1_GROUP
        ? CALICO_V3_GROUP
        : undefined;
  return other && `${nameInCalicoGroup(other, name.slice(0, at))}.${other}`;
}

/** Converts an object of either group to its form in `group`. */
export function convertToCalicoGroup<T extends KubeObject>(group: string, object: T): T {
  const isV1 = group === CALICO_V1_GROUP;
  const next = {
    ...object,
    apiVersion: isV1 ? CRD_V1 : `${CALICO_V3_GROUP}/v3`,
    kind: nameInCalicoGroup(group, object.kind ?? ""),
  };
  const { spec } = object as { spec?: { deleted?: unknown } };
  if (object.kind !== "BlockAffinity" || spec?.deleted === undefined) return next;
  return {
    ...next,
    spec: { ...spec, deleted: isV1 ? String(spec.deleted) : String(spec.deleted) === "true" },
  };
}

/**
 * Calico's clients pack labels and annotations into one JSON annotation. Moves them into the
 * metadata, so that label selectors work.
 */
export function unpackMetadata(metadata: KubeObject["metadata"]): KubeObject["metadata"] {
  const packed = metadata.annotations?.[METADATA];
  if (packed === undefined) return metadata;
  let parsed: { labels?: unknown; annotations?: unknown } | null;
  try {
    parsed = JSON.parse(packed);
  } catch {
    // An unparsable value stays an ordinary annotation.
    return metadata;
  }
  const { labels, annotations, ...rest } = parsed ?? {};
  if (!labels && !annotations) return metadata;
  const strings = (map: unknown) =>
    Object.fromEntries(Object.entries(map ?? {}).filter(([, value]) => typeof value === "string"));
  return {
    ...metadata,
    ...(labels ? { labels: { ...metadata.labels, ...strings(labels) } } : {}),
    annotations: {
      ...metadata.annotations,
      ...strings(annotations),
      [METADATA]: JSON.stringify(rest),
    },
  };
}
