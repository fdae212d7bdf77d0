// Rules that later versions add without a feature gate.
import { expect, test } from "bun:test";
import { copy } from "../equal.ts";
import { dropDisabled } from "../features/fields.ts";
import { FeatureGates } from "../features/gates.ts";
import { resourceKinds } from "../kinds/mod.ts";
import type { KubeObject } from "../object.ts";
import { validate } from "./mod.ts";

const [older, newer] = [new FeatureGates({}, "1.37"), new FeatureGates({}, "1.38")];
const infoOf = (kind: string) => resourceKinds.findLast((k) => k.kind === kind)!;

/** The causes, as "field reason". */
function causes(
  kind: string,
  body: object,
  {
    old,
    subresource,
    gates = newer,
  }: { old?: object; subresource?: string; gates?: FeatureGates } = {},
) {
  const info = infoOf(kind);
  const build = (fields: object): KubeObject => {
    const object = copy({
      metadata: { name: "a", ...(info.namespaced && { namespace: "default" }) },
      ...fields,
    });
    info.defaults?.(object, gates);
    return object;
  };
  const errors = validate(info, build(body), old && build(old), subresource ?? "", gates);
  return errors.map(({ field, reason }) => `${field} ${reason.replace("FieldValue", "")}`);
}

const pod = (more: object = {}) => ({ spec: { containers: [{ name: "c", image: "i" }], ...more } });
const slice = (device: object, placed: object = { nodeName: "n" }) => ({
  spec: {
    driver: "d",
    pool: { name: "p", resourceSliceCount: 1 },
    devices: [{ name: "a", ...device }],
    ...placed,
  },
});
const claim = (more: object = {}) => ({
  spec: { devices: { requests: [{ name: "r", exactly: { deviceClassName: "c", ...more } }] } },
});

test("capacity has valid names, and requests for it are not negative", () => {
  const withRequests = claim({
    capacity: { requests: { "a/b/c": "1", size: "-1", "example.com/size": "0" } },
  });
  const at = "spec.devices.requests[0].exactly.capacity.requests";
  expect(causes("ResourceClaim", withRequests)).toEqual([`${at} Invalid`, `${at}[size] Invalid`]);
  expect(causes("ResourceClaim", withRequests, { gates: older })).toEqual([]);
  const results = [
    {
      request: "r",
      driver: "d",
      pool: "p",
      device: "a",
      consumedCapacity: { "a-b": "1", size: "-1" },
    },
  ];
  expect(
    causes(
      "ResourceClaim",
      { ...claim(), status: { allocation: { devices: { results } } } },
      { old: claim(), subresource: "status" },
    ),
  ).toEqual([
    "status.allocation.devices.results[0].consumedCapacity Invalid",
    "status.allocation.devices.results[0].consumedCapacity[size] Invalid",
  ]);
});

test("the numbers of a version have at most 18 digits", () => {
  const isValid = (version: string, gates = newer) =>
    causes(
      "ResourceSlice",
      slice({ attributes: { v: { version: version.replace("N", "1".repeat(19)) } } }),
      { gates },
    ).length === 0;
  const [long, valid] = [
    ["N.0.0", "0.N.0", "0.0.N", "0.0.N-a", "0.0.0-N", "0.0.0-a.N+b"],
    [`${"1".repeat(18)}.0.0`, "0.0.0+N", "0.0.0+a.N", "0.0.0-a-N", "0.0.0-Na", "0.0.0-N-a"],
  ];
  expect([...long, ...valid].filter((version) => isValid(version))).toEqual(valid);
  expect(long.filter((version) => isValid(version, older))).toEqual(long);
});

test("a device's node selector has one term, unless it was stored with more", () => {
  const term = { matchExpressions: [{ key: "a", operator: "Exists" }] };
  const two = slice(
    { nodeSelector: { nodeSelectorTerms: [term, term] } },
    { perDeviceNodeSelection: true },
  );
  expect(causes("ResourceSlice", two)).toEqual([
    "spec.devices[0].nodeSelector.nodeSelectorTerms Invalid",
  ]);
  expect(causes("ResourceSlice", two, { old: two })).toEqual([]);
  expect(causes("ResourceSlice", two, { gates: older })).toEqual([]);
});

test("a DeviceTaintRule selects all devices with `all` alone, and is warned of an empty selector", () => {
  const rule = (deviceSelector: object) => ({
    metadata: { name: "a" },
    spec: { deviceSelector, taint: { key: "a", effect: "NoSchedule" } },
  });
  expect(causes("DeviceTaintRule", rule({ all: true }))).toEqual([]);
  expect(causes("DeviceTaintRule", rule({ all: false, pool: "p" }))).toEqual([
    "spec.deviceSelector.pool Forbidden",
    "spec.deviceSelector.all Invalid",
  ]);
  const warnings = (selector: object, gates = newer) =>
    infoOf("DeviceTaintRule").warnings!(rule(selector), undefined, gates).length;
  expect([warnings({}), warnings({ all: true }), warnings({}, older)]).toEqual([1, 0, 0]);
});

test("a pod that asks for isolation or an OCI profile is refused while their gates are off", () => {
  const kept = (more: object) => {
    const object = pod(more);
    dropDisabled(infoOf("Pod").schema, newer, object);
    return object;
  };
  expect(kept({ podNetwork: "Default" })).toEqual(pod());
  expect(causes("Pod", kept({ podNetwork: "Isolated" }))).toEqual(["spec.podNetwork Forbidden"]);
  expect(causes("Pod", kept({ securityContext: { seccompProfile: { type: "OCI" } } }))).toEqual([
    "spec.securityContext.seccompProfile.type NotSupported",
    "spec.securityContext.seccompProfile.oci Invalid",
  ]);
});

test("an ephemeral container cannot take a name that still has a status", () => {
  const old = { ...pod(), status: { containerStatuses: [{ name: "e" }] } };
  const adding = (name: string) =>
    causes("Pod", pod({ ephemeralContainers: [{ name, image: "i" }] }), {
      old,
      subresource: "ephemeralcontainers",
    });
  expect([adding("e"), adding("f")]).toEqual([["spec.ephemeralContainers[0].name Forbidden"], []]);
});

test("some causes have another field or reason", () => {
  const both = (kind: string, body: object, old?: object) =>
    [older, newer].flatMap((gates) => causes(kind, body, { old, gates }));
  expect(both("PriorityClass", { value: 1 }, { value: 2 })).toEqual([
    "value Forbidden",
    "value Invalid",
  ]);
  expect(both("Node", { spec: {} }, { spec: { podCIDR: "10.0.0.0/24" } })).toEqual([
    "spec.podCIDRs Forbidden",
    "spec.podCIDRs Invalid",
  ]);
  expect(both("CSIStorageCapacity", {})).toEqual([
    "storageClassName Invalid",
    "storageClassName Required",
  ]);
  expect(both("CSIDriver", { spec: { attachRequired: false } }, { spec: {} })).toEqual([
    "spec.attachedRequired Invalid",
    "spec.attachRequired Invalid",
  ]);
});

test("some objects that earlier versions rejected too get different causes", () => {
  const both = (kind: string, body: object) =>
    [new FeatureGates({}, "1.36"), older].map((gates) => causes(kind, body, { gates }));
  const attachment = (attacher: string) => ({
    spec: { attacher, nodeName: "n", source: { persistentVolumeName: "v" } },
  });
  const changed = (version: "1.35" | "1.36") =>
    causes("VolumeAttachment", attachment("a/b"), {
      old: attachment("a"),
      gates: new FeatureGates({}, version),
    });
  expect([changed("1.35"), changed("1.36")]).toEqual([
    ["spec Invalid"],
    ["spec Invalid", "spec.attacher Invalid"],
  ]);
  expect(both("PriorityLevelConfiguration", { spec: { exempt: {} } })).toEqual([
    ["spec.type Required"],
    ["spec.type Required", "spec.exempt Forbidden"],
  ]);
  expect(
    both("PriorityLevelConfiguration", {
      spec: { type: "Limited", limited: { limitResponse: { queuing: {} } } },
    }),
  ).toEqual([
    ["spec.limited.limitResponse.type Required"],
    ["spec.limited.limitResponse.type Required", "spec.limited.limitResponse.queuing Forbidden"],
  ]);
  expect(causes("EndpointSlice", { addressType: "b" }, { old: { addressType: "IPv4" } })).toEqual([
    "addressType Invalid",
  ]);
  expect(causes("PriorityClass", { value: 2 ** 30 }, { old: { value: 1 } })).toEqual([
    "value Invalid",
  ]);
});

test("from 1.36 on, the cause of an invalid key names the map", () => {
  const invalid = slice({ attributes: { "a-b": { int: 1 } }, capacity: { "a-b": { value: "1" } } });
  const at = "spec.devices[0]";
  const found = (version: "1.35" | "1.36") =>
    causes("ResourceSlice", invalid, { gates: new FeatureGates({}, version) });
  expect(found("1.35")).toEqual([`${at}.attributes[a-b] Invalid`, `${at}.capacity[a-b] Invalid`]);
  expect(found("1.36")).toEqual([`${at}.attributes Invalid`, `${at}.capacity Invalid`]);
});

test("a device toleration defaults to Equal, and a claim that was stored without that can be updated", () => {
  const info = infoOf("ResourceClaim");
  const tolerating = (toleration: object): KubeObject => ({
    metadata: { name: "a", namespace: "default" },
    ...claim({ allocationMode: "ExactCount", count: 1, tolerations: [toleration] }),
  });
  const [stored, next] = [tolerating({ key: "a" }), tolerating({ key: "a" })];
  info.defaults!(next, older);
  expect(next).toEqual(tolerating({ key: "a", operator: "Equal" }));
  expect(validate(info, next, stored, "", older)).toEqual([]);
  expect(
    validate(info, tolerating({ key: "a", operator: "Exists" }), stored, "", older),
  ).toMatchObject([{ field: "spec" }]);
});

test("a counter is not negative", () => {
  const consuming = slice({
    consumesCounters: [{ counterSet: "s", counters: { a: { value: "-1" } } }],
  });
  expect(causes("ResourceSlice", consuming)).toEqual([
    "spec.devices[0].consumesCounters[0].counters[a].value Invalid",
  ]);
  expect(causes("ResourceSlice", consuming, { gates: older })).toEqual([]);
});

test("from 1.37, a container's status can have any 32-bit user ID", () => {
  const asUser = (uid: number, gates: FeatureGates) => {
    const status = { containerStatuses: [{ name: "c", user: { linux: { uid, gid: 0 } } }] };
    return causes("Pod", { ...pod(), status }, { old: pod(), subresource: "status", gates });
  };
  const invalid = ["status.containerStatuses[0].user.linux.uid Invalid"];
  expect(asUser(2 ** 32 - 1, older)).toEqual([]);
  expect(asUser(2 ** 32, older)).toEqual(invalid);
  expect(asUser(2 ** 31, new FeatureGates({}, "1.36"))).toEqual(invalid);
});

test.each([
  ["1.35", "name", "spec.securityContext"],
  ["1.36", "resourceClaimName", "spec.securityContext"],
  ["1.37", "resourceClaimName", "spec"],
] as const)("causes of %s name the fields that upstream's do", (version, claimField, parent) => {
  const gates = new FeatureGates({}, version);
  const old = pod({ resourceClaims: [{ name: "a", resourceClaimTemplateName: "t" }] });
  const status = { resourceClaimStatuses: [{ name: "a", resourceClaimName: "a/b" }] };
  expect(causes("Pod", { ...old, status }, { old, subresource: "status", gates })).toEqual([
    `status.resourceClaimStatuses[0].${claimField} Invalid`,
  ]);
  expect(causes("Pod", pod({ hostPID: true, shareProcessNamespace: true }), { gates })).toEqual([
    `${parent}.shareProcessNamespace Invalid`,
  ]);
});

test("the generation in an autoscaler's condition is not negative", () => {
  const old = {
    spec: {
      scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "a" },
      maxReplicas: 1,
    },
  };
  const status = {
    desiredReplicas: 1,
    conditions: [{ type: "AbleToScale", status: "True", observedGeneration: -1 }],
  };
  expect(
    causes("HorizontalPodAutoscaler", { ...old, status }, { old, subresource: "status" }),
  ).toEqual(["status.conditions[0].observedGeneration Invalid"]);
});
