// @integration
import { expect, test } from "bun:test";
import { decodeJson } from "../../src/api/codec/json.ts";
import { dropDisabled, fieldName } from "../../src/api/features/fields.ts";
import { gatesIn } from "../../src/api/features/table.ts";
import { resourceKinds } from "../../src/api/kinds/mod.ts";
import type { KubeObject } from "../../src/api/object.ts";
import { docOf } from "../../src/api/openapi/docs.ts";
import { definitionBuilder } from "../../src/api/openapi/schemas.ts";
import {
  allMessages,
  type FieldSchema,
  type MessageSchema,
  schemaForVersion,
} from "../../src/api/schema.ts";
import { validate } from "../../src/api/validation/mod.ts";
import { existsIn, kubernetesVersions } from "../../src/api/version.ts";
import { rounds, seed, seeded } from "../../src/testing/seed.ts";
import { findDefaults } from "./defaults.ts";
import { WRITTEN_UPDATE_RULE } from "./describe.ts";
import { AllGatesExcept, gatedValues, independentFields } from "./gates.ts";
import { findImmutable } from "./immutability.ts";
import { alternatives, gatesFor, isObject, keyOf, objectWith, placesIn, wrap } from "./samples.ts";

type Json = Record<string, unknown>;

const TIMEOUT = 120_000;
const defaults = findDefaults(resourceKinds);
/** A gate's default must not pass for the field's. */
const withoutGateDefaults = (text: string): string =>
  text.replace(/ \((since [\d.]+, )?(on|off) by default[^)]*\)/g, "");
const textOf = (key: string): string => withoutGateDefaults(docOf(key) ?? "");
const fullText = (key: string): string => docOf(`k8s.io.api.${key}`)!;
const core = (key: string): string => textOf(`k8s.io.api.core.v1.${key}`);

test("the description of every defaulted field states its default", () => {
  const missing: string[] = [];
  for (const [key, { values }] of defaults) {
    const text = textOf(key);
    const scalars = values.map((json) => JSON.parse(json)).filter((v) => typeof v !== "object");
    if (!/default/i.test(text) || !scalars.every((value) => text.includes(`${value}`)))
      missing.push(`${key} should state its default: ${values.join(" or ")}`);
  }
  expect(missing).toEqual([]);
  expect(defaults.size).toBeGreaterThan(150);
});

test("no comment repeats a default that is generated", () => {
  const repeated = [...defaults].filter(
    ([key, { isConstant }]) =>
      isConstant && /\(the default\)|\w by default|Defaults to.*Defaults to/.test(textOf(key)),
  );
  expect(repeated.map(([key]) => key)).toEqual([]);
});

function randomMessage(message: MessageSchema, random: () => number, depth: number): Json {
  const object: Json = {};
  const share = random();
  for (const field of message.jsonFields) {
    if (depth > 0 && random() > share) continue;
    if (!isObject(field)) {
      const values = alternatives(message, field);
      object[field.json] = structuredClone(values[Math.floor(random() * values.length)]);
    } else if (depth < 8 && !field.message!.name.endsWith(".JSONSchemaProps"))
      object[field.json] = wrap(field, randomMessage(field.message!, random, depth + 1));
  }
  return object;
}

/** The fields that `before` leaves unset, with their values in `after`. */
function* unsetFields(
  message: MessageSchema,
  before: Json,
  after: Json,
): Generator<[MessageSchema, FieldSchema, unknown]> {
  for (const field of message.jsonFields) {
    const given = before[field.json];
    const result = after[field.json];
    const isStruct = isObject(field) && !field.list && !field.pointer;
    if (given === undefined && !isStruct) yield [message, field, result];
    if (!isObject(field) || !result || (!given && !isStruct)) continue;
    const first = (value: unknown) => (field.list ? (value as Json[])[0] : value) as Json;
    yield* unsetFields(field.message!, first(given ?? {}), first(result));
  }
}

test(
  `OpenAPI states the defaults that random objects get (seed ${seed})`,
  () => {
    const random = seeded();
    const problems = new Set<string>();
    const checked = new Set<string>();
    for (const kind of resourceKinds.filter((k) => k.defaults))
      for (const gates of gatesFor(kind, [])) {
        const schema = schemaForVersion(gates.version, kind.schema);
        const build = definitionBuilder(3, [kind], gates.version);
        for (let i = 0; i < rounds(8); i++) {
          const before = decodeJson(schema, randomMessage(schema, random, 0)).object;
          const after = structuredClone(before);
          kind.defaults!(after, gates);
          for (const [message, field, value] of unsetFields(schema, before, after)) {
            const key = keyOf(message, field);
            const found = defaults.get(key);
            const isSet = field.pointer ? value !== undefined : !!value && `${value}` !== "";
            if (isSet && found?.isConstant && JSON.stringify(value) !== found.values[0])
              problems.add(`${key} became ${JSON.stringify(value)} in a ${kind.kind}`);
            if (!isSet || checked.has(key)) continue;
            checked.add(key);
            const properties = build(message).properties as Record<string, Json>;
            if (!/default/i.test(withoutGateDefaults(`${properties[field.json]!.description}`)))
              problems.add(`${key} states no default`);
          }
        }
      }
    expect([...problems]).toEqual([]);
    expect(checked.size).toBeGreaterThan(130);
  },
  TIMEOUT,
);

test.each([
  ["core.v1.Container.imagePullPolicy", "the image"],
  ["core.v1.PodSpec.enableServiceLinks", "the kind"],
  ["core.v1.ServiceSpec.internalTrafficPolicy", "the type"],
  ["core.v1.ContainerPort.hostPort", "an enclosing message"],
  ["batch.v1.JobSpec.backoffLimit", "another field"],
  ["resource.v1.DeviceTaint.timeAdded", "the clock"],
])("the default of %s is not generated, because it depends on %s", (key) => {
  expect(defaults.get(`k8s.io.api.${key}`)?.isConstant).toBe(false);
});

test(
  "the description of every field with restricted updates says so",
  () => {
    const missing = new Set<string>();
    for (const kind of resourceKinds)
      for (const [key, immutability] of findImmutable(kind)) {
        const text = textOf(key);
        const isGenerated = immutability === "always" && text.includes("Immutable");
        if (!isGenerated && !text.includes(WRITTEN_UPDATE_RULE))
          missing.add(`${key} should say what can change "${WRITTEN_UPDATE_RULE}"`);
      }
    expect([...missing]).toEqual([]);
  },
  TIMEOUT,
);

test.each([
  "Container.image",
  "Container.resources",
  "PodSpec.containers",
  "PodSpec.ephemeralContainers",
  "PodSpec.nodeName",
  "PodSpec.tolerations",
  "PodTemplateSpec.spec",
  "PersistentVolumeClaimSpec.resources",
])("%s is not called immutable, because some updates change it", (key) => {
  expect(core(key)).toMatch(/^(?!.*Immutable).+/);
});

test("generated sentences follow the comment", () => {
  expect(core("Probe.failureThreshold")).toEndWith("readiness probe. Defaults to 3.");
  expect(core("SecretVolumeSource.defaultMode")).toEndWith("Defaults to 0644 (420 in JSON).");
  expect(core("PodSpec.restartPolicy")).toEndWith(
    'Allowed values: Always, Never, OnFailure. Defaults to "Always". Immutable in a Pod.',
  );
  expect(core("Toleration.operator")).toContain("Gt (since 1.35)");
  expect(textOf("k8s.io.api.storage.v1.StorageClass.reclaimPolicy")).toEndWith(
    'Allowed values: Delete, Retain. Defaults to "Delete". Immutable.',
  );
});

test("a gated field names each of its gates once, unless no version can turn it off", () => {
  const tables = kubernetesVersions.map((version) => ({ version, gates: gatesIn(version) }));
  const wrong: string[] = [];
  for (const message of allMessages())
    for (const field of message.fields)
      for (const name of field.featureGate?.split(",") ?? []) {
        const isAlwaysOn = tables.every(({ version, gates }) => {
          const gate = gates.get(name);
          return (
            !existsIn(version, field) || (gate?.enabledByDefault && (gate.locked || gate.removed))
          );
        });
        const expected = isAlwaysOn || independentFields.has(fieldName(message, field)) ? 0 : 1;
        const mentions = docOf(message.name, field.json)!.match(
          new RegExp(`(gates?|and) ${name}\\b`, "g"),
        );
        if ((mentions?.length ?? 0) !== expected)
          wrong.push(`${fieldName(message, field)}: ${name}`);
      }
  expect(wrong).toEqual([]);
});

const DROPPED = "Otherwise, the API server silently drops the field when it is first set.";

test.each([
  ["core.v1.PodSpec.resources", `gate PodLevelResources (off by default before 1.34). ${DROPPED}`],
  ["core.v1.EmptyDirVolumeSource.mode", DROPPED],
  ["core.v1.PodSpec.hostUsers", `gate UserNamespacesSupport (on by default). ${DROPPED}`],
  ["core.v1.VolumeMount.bindMountOptions", `${DROPPED} kubun does not implement this feature.`],
  ["core.v1.PersistentVolumeClaimSpec.volumeAttributesClassName", DROPPED],
  ["resource.v1beta1.BasicDevice.taints", DROPPED],
  ["resource.v1beta1.DeviceRequest.adminAccess", DROPPED],
  [
    "core.v1.Toleration.operator",
    "Gt and Lt need the feature gate TaintTolerationComparisonOperators (since 1.35, off by default).",
  ],
  [
    "core.v1.ServiceSpec.trafficDistribution",
    "gate PreferSameTrafficDistribution (off by default before 1.34).",
  ],
  [
    "core.v1.PodSecurityContext.seLinuxChangePolicy",
    "MountOption needs the feature gate SELinuxMount (off by default before 1.37).",
  ],
])("the description of %s ends with its feature gate", (key, end) => {
  expect(fullText(key)).toEndWith(end);
});

test.each([
  "core.v1.PodSpec.podNetwork",
  "core.v1.ContainerStatus.stopSignal",
  "resource.v1.ExactDeviceRequest.tolerations",
])("%s is not said to be dropped, because some version keeps or refuses it", (key) => {
  expect(fullText(key)).toContain("Needs the feature gate");
  expect(fullText(key)).not.toContain(DROPPED);
});

test.each(Object.entries(gatedValues))(
  "the gated values of %s are refused or reset without their gate",
  (name, [gate, ...values]) => {
    const { kind, path } = resourceKinds
      .values()
      .filter((k) => ["Pod", "Service", "StatefulSet"].includes(k.kind))
      .flatMap((k) =>
        placesIn(k.schema, []).flatMap((place) =>
          place.message.jsonFields
            .filter((field) => fieldName(place.message, field) === name)
            .map((field) => ({ kind: k, path: [...place.path, field] })),
        ),
      )
      .find((found) => found.path.every(({ json }) => json !== "initContainers"))!;
    const outcome = (value: string, off?: string): string[] => {
      const gates = new AllGatesExcept(off, kubernetesVersions.at(-1)!);
      const object = { metadata: {}, ...objectWith(kind, [[path, value]]) };
      kind.defaults?.(object, gates);
      dropDisabled(kind.schema, gates, object);
      if (!JSON.stringify(object).includes(`"${value}"`)) return ["reset"];
      const errors = validate(kind, object as KubeObject, undefined, "", gates);
      return errors.map(({ message }) => message);
    };
    for (const value of values) {
      const withGate = outcome(value);
      expect(withGate.join()).not.toContain(`Unsupported value: "${value}"`);
      expect(outcome(value, gate).filter((message) => !withGate.includes(message))).not.toEqual([]);
    }
  },
);

test.each([
  "core.v1.Container.image",
  "core.v1.PersistentVolumeClaimSpec.accessModes",
  "autoscaling.v1.CrossVersionObjectReference.apiVersion",
  "autoscaling.v2.CrossVersionObjectReference.apiVersion",
  "batch.v1.JobSpec.completions",
  "admissionregistration.v1.ValidatingAdmissionPolicySpec.matchConstraints",
  "admissionregistration.v1.MutatingAdmissionPolicySpec.matchConstraints",
  "admissionregistration.v1.ValidatingAdmissionPolicyBindingSpec.validationActions",
])("the description of %s says that validation requires it", (key) => {
  expect(fullText(key)).toMatch(/required/i);
});

test("the TypeScript types have the same text", async () => {
  const source = await Bun.file(new URL("../../src/api/gen/core/v1.ts", import.meta.url)).text();
  expect(source).toContain(`/** ${core("Probe.periodSeconds")} */\n  periodSeconds?: number;`);
});
