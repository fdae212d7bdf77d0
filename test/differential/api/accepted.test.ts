// The comparison must notice faults that resemble an accepted difference or a value that servers
// choose.
import { expect, test } from "bun:test";
import { isAccepted } from "./accepted.ts";
import { differencesOf } from "./compare.ts";

type Body = Record<string, unknown>;

function unaccepted(kind: string, ours: Body, upstream: Body, version: string): string[] {
  const response = (body: Body) => ({
    code: Number(body.code ?? 200),
    text: JSON.stringify(body),
    warnings: "",
  });
  const circumstances = {
    kind,
    version,
    verb: "apply",
    subresource: "",
    hasStatus: false,
    hasEmpty: true,
    hasListAsString: false,
    hasOddSegment: false,
    hadRepeatedFinalizer: false,
    isRejected: "code" in ours,
    isUnchanged: false,
  };
  return [...differencesOf(response(ours), response(upstream), false)]
    .filter((one) => !isAccepted(one, circumstances))
    .map(({ field }) => field);
}

const invalid = (field: string, message: string): Body => ({
  code: 422,
  details: { causes: [{ field, message }] },
});

test.each<[kind: string, field: string, ours: Body, upstream: Body]>([
  ["Pod", "spec.containers", {}, invalid("spec.containers", "Required value")],
  ["Pod", "spec.restartPolicy", {}, invalid("spec.restartPolicy", 'Unsupported value: "a"')],
  ["PersistentVolumeClaim", "spec.accessModes", {}, invalid("spec.accessModes", "Required value")],
  ["Deployment", "spec.replicas", {}, invalid("spec.replicas", "Invalid value: -1")],
  [
    "Deployment",
    "metadata.generation",
    { metadata: { generation: 1 } },
    { metadata: { generation: 2 } },
  ],
  ["Widget", "spec.wait", { spec: { wait: "30s" } }, { spec: { wait: "5m0s" } }],
  [
    "Service",
    "spec.ports[].port",
    { spec: { ports: [{ port: 30001 }] } },
    { spec: { ports: [{ port: 32767 }] } },
  ],
  [
    "Pod",
    "metadata.deletionTimestamp",
    { metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" } },
    { metadata: { deletionTimestamp: "2036-01-01T00:00:00Z" } },
  ],
  [
    "Pod",
    "spec.hostname",
    invalid("spec.hostname", 'Invalid value: "a": one'),
    invalid("spec.hostname", 'Invalid value: "a": another'),
  ],
  ["ConfigMap", "data", { data: { b: "", a: "" } }, { data: { a: "", b: "" } }],
  ["Pod", "", { code: 403, message: "one" }, { code: 403, message: "another" }],
])("a difference of a %s in '%s' fails", (kind, field, ours, upstream) => {
  for (const version of ["1.34", "1.37"])
    expect(unaccepted(kind, ours, upstream, version)).toEqual([field]);
});

test("allocated values and listed differences pass", () => {
  const service = (nodePort: number): Body => ({
    metadata: { uid: crypto.randomUUID() },
    spec: { ports: [{ nodePort }] },
  });
  expect(unaccepted("Service", service(30001), service(32767), "1.35")).toEqual([]);
  expect(
    unaccepted("ServiceCIDR", { status: {} }, { status: { conditions: [{}] } }, "1.35"),
  ).toEqual([]);
});
