// Says which feature gates a field or one of its values needs. One text serves all Kubernetes
// versions, so it names the versions in which a gate's default differs.
import { dropDisabled, fieldName, keptFields } from "../../src/api/features/fields.ts";
import { FeatureGates } from "../../src/api/features/gates.ts";
import {
  type ComponentGate,
  type Feature,
  type Gate,
  gatesIn,
  unimplementedGates,
} from "../../src/api/features/table.ts";
import { resourceKinds } from "../../src/api/kinds/mod.ts";
import { type FieldSchema, type MessageSchema, messageSchema } from "../../src/api/schema.ts";
import { existsIn, type KubernetesVersion, kubernetesVersions } from "../../src/api/version.ts";
import { messageAt, type Path, placesIn, sample, wrap } from "./samples.ts";

/** Values that need a gate although their field does not. proto/ has no option for them. */
export const gatedValues: Readonly<Record<string, readonly [Feature, ...values: string[]]>> = {
  "ContainerRestartRule.action": ["RestartAllContainersOnContainerExits", "RestartAllContainers"],
  "PodSecurityContext.seLinuxChangePolicy": ["SELinuxMount", "MountOption"],
  "SeccompProfile.type": ["SecurityProfileOCI", "OCI"],
  "SecurityContext.procMount": ["ProcMountType", "Unmasked"],
  "ServiceSpec.trafficDistribution": [
    "PreferSameTrafficDistribution",
    "PreferSameZone",
    "PreferSameNode",
  ],
  "StatefulSetUpdateStrategy.type": ["StatefulSetRecreateStrategy", "Recreate"],
  "Toleration.operator": ["TaintTolerationComparisonOperators", "Gt", "Lt"],
};

/** Fields that work without the gate that proto/ names. `keptFields` has the reasons. */
export const independentFields: ReadonlySet<string> = new Set([
  "ContainerStatus.allocatedResources",
  "NodeRuntimeHandlerFeatures.userNamespaces",
  "NodeStatus.runtimeHandlers",
]);

/** The messages of resource.k8s.io/v1 that have the fields of a differently named one of v1beta1. */
const messagesInV1: Readonly<Record<string, readonly string[]>> = {
  BasicDevice: ["Device"],
  DeviceRequest: ["DeviceRequest", "ExactDeviceRequest"],
};

/** Every gate is on but one, whatever the locks and dependencies are. */
export class AllGatesExcept extends FeatureGates {
  readonly #off: string | undefined;

  constructor(off: string | undefined, version: KubernetesVersion) {
    super({}, version);
    this.#off = off;
  }

  override enabled(feature: ComponentGate): boolean {
    return feature !== this.#off;
  }

  override allEnabled(features: string): boolean {
    return features.split(",").every((name) => name !== this.#off);
  }
}

const tables = new Map(kubernetesVersions.map((version) => [version, gatesIn(version)]));
const gateIn = (version: KubernetesVersion, name: string): Gate | undefined =>
  tables.get(version)!.get(name);

function canBeOff(name: string, version: KubernetesVersion): boolean {
  const gate = gateIn(version, name);
  return !(gate?.enabledByDefault && (gate.locked || gate.removed));
}

/** Such as "PodLevelResources (off by default before 1.34)". */
function gateWithDefault(name: string, versions: readonly KubernetesVersion[]): string {
  const known = versions.filter((version) => gateIn(version, name));
  const off = known.filter((version) => !gateIn(version, name)!.enabledByDefault);
  const since = known[0] === versions[0] ? "" : `since ${known[0]}, `;
  if (off.length === 0) return `${name} (${since}on by default)`;
  if (off.length === known.length) return `${name} (${since}off by default)`;
  const isPrefix = off.at(-1) === known[off.length - 1];
  const when = isPrefix ? `before ${known[off.length]}` : `in ${off.join(", ")}`;
  return `${name} (${since}off by default ${when})`;
}

/** Whether the API server removes the field from a new object while the gate is off. */
function isDropped(message: MessageSchema, field: FieldSchema, gates: FeatureGates): boolean {
  const isDroppedAt = (root: MessageSchema, path: Path): boolean => {
    const object = path.reduceRight<Record<string, unknown>>(
      (inner, outer) => ({ [outer.json]: wrap(outer, inner) }),
      { [field.json]: sample(field, 0, 0) },
    );
    dropDisabled(root, gates, object);
    return messageAt(object, path)?.[field.json] === undefined;
  };
  // Some fields are dropped only from one kind.
  return (
    isDroppedAt(message, []) ||
    resourceKinds.some(({ schema }) =>
      placesIn(schema, []).some(
        (place) => place.message === message && isDroppedAt(schema, place.path),
      ),
    )
  );
}

/** The field whose gate applies: resource.k8s.io/v1beta1 is converted before fields are dropped. */
function storedField(message: MessageSchema, field: FieldSchema): [MessageSchema, FieldSchema] {
  const name = /^k8s\.io\.api\.resource\.v1beta1\.(\w+)$/.exec(message.name)?.[1];
  for (const nameInV1 of name ? (messagesInV1[name] ?? [name]) : []) {
    const stored = messageSchema(`k8s.io.api.resource.v1.${nameInV1}`);
    const found = stored.byJsonName.get(field.json);
    if (found) return [stored, found];
  }
  return [message, field];
}

const versionsWith = (field: FieldSchema): KubernetesVersion[] =>
  kubernetesVersions.filter((version) => existsIn(version, field));

function fieldSentences(message: MessageSchema, field: FieldSchema): string[] {
  if (!field.featureGate || independentFields.has(fieldName(message, field))) return [];
  const versions = versionsWith(field);
  const names = field.featureGate
    .split(",")
    .filter((name) => versions.some((version) => canBeOff(name, version)));
  if (names.length === 0) return [];
  const list = names.map((name) => gateWithDefault(name, versions)).join(" and ");
  const sentences = [`Needs the feature gate${names.length > 1 ? "s" : ""} ${list}.`];
  const isAlwaysDropped = names.every((name) =>
    versions
      .filter((version) => canBeOff(name, version))
      .every((version) => isDropped(message, field, new AllGatesExcept(name, version))),
  );
  if (isAlwaysDropped && !(fieldName(message, field) in keptFields))
    sentences.push("Otherwise, the API server silently drops the field when it is first set.");
  if (unimplementedGates.has(field.featureGate))
    sentences.push("kubun does not implement this feature.");
  return sentences;
}

function valueSentences(message: MessageSchema, field: FieldSchema): string[] {
  const [name, ...values] = gatedValues[fieldName(message, field)] ?? [];
  const versions = versionsWith(field);
  if (!name || !versions.some((version) => canBeOff(name, version))) return [];
  const verb = values.length > 1 ? "need" : "needs";
  return [`${values.join(" and ")} ${verb} the feature gate ${gateWithDefault(name, versions)}.`];
}

/** The sentences on the gates of a field and of its values. None for a gate that cannot be off. */
export const gateSentences = (message: MessageSchema, field: FieldSchema): string[] => [
  ...fieldSentences(...storedField(message, field)),
  ...valueSentences(message, field),
];
