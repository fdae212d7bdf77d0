import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { mirrorEndpoints } from "./core.ts";

const written = (subsets: coreV1.EndpointSubset[], metadata: object = {}): coreV1.Endpoints => ({
  apiVersion: "v1",
  kind: "Endpoints",
  metadata: { name: "db", namespace: "default", uid: "e", ...metadata },
  subsets,
});
const port = { name: "sql", port: 5432, protocol: "TCP" as const };

/** Returns the slices after the writes, and a summary of the writes. */
function run(
  endpoints: coreV1.Endpoints,
  slices: discoveryV1.EndpointSlice[] = [],
  maxEndpointsPerSubset = 1000,
) {
  const writes = mirrorEndpoints({ endpoints, slices, maxEndpointsPerSubset });
  const after = slices.filter((s) => !writes.some((w) => w.op === "delete" && w.target === s));
  for (const w of writes) {
    if (w.op !== "create" && w.op !== "update") continue;
    const slice = w.object as discoveryV1.EndpointSlice;
    const at = after.findIndex((s) => s.metadata.name === slice.metadata.name);
    if (w.op === "create")
      after.push({ ...slice, metadata: { ...slice.metadata, name: `made-${after.length}` } });
    else after[at] = slice;
  }
  const summary = writes.map((w) => (w.op === "event" ? w.message : w.op));
  const shown = after.map(
    (s) =>
      `${s.addressType} ${s.ports?.map((p) => p.port)}: ${s.endpoints!.map((e) => `${e.addresses}${e.conditions?.ready ? "" : "?"}`).join(" ")}`,
  );
  return { after, summary, shown };
}

test("there is one slice per address family and set of ports, however the subsets are split", () => {
  const metrics = { name: "metrics", port: 9187 };
  const { shown, after } = run(
    written([
      {
        addresses: [{ ip: "10.0.0.2", hostname: "a" }, { ip: "fd00::1" }],
        notReadyAddresses: [{ ip: "10.0.0.1" }],
        ports: [port],
      },
      { addresses: [{ ip: "10.0.0.3" }], ports: [port, metrics] },
    ]),
  );
  expect(shown).toEqual([
    "IPv4 5432: 10.0.0.2 10.0.0.3 10.0.0.1?",
    "IPv6 5432: fd00::1",
    "IPv4 9187: 10.0.0.3",
  ]);
  expect(after[0]!.endpoints![0]).toEqual({
    addresses: ["10.0.0.2"],
    conditions: { ready: true },
    hostname: "a",
  });
});

test("slices have the labels and annotations of the Endpoints, which own them", () => {
  const annotations = { team: "a", "kubectl.kubernetes.io/last-applied-configuration": "{}" };
  const [slice] = run(
    written([{ addresses: [{ ip: "10.0.0.1" }], ports: [port] }], {
      labels: { app: "db" },
      annotations,
    }),
  ).after;
  expect(slice!.metadata).toMatchObject({
    labels: {
      app: "db",
      "kubernetes.io/service-name": "db",
      "endpointslice.kubernetes.io/managed-by": "endpointslicemirroring-controller.k8s.io",
    },
    ownerReferences: [{ kind: "Endpoints", name: "db", uid: "e", controller: true }],
  });
  expect(slice!.metadata.annotations).toEqual({ team: "a" });
});

test("a change updates the existing slice, and no change writes nothing", () => {
  const before = run(written([{ addresses: [{ ip: "10.0.0.1" }], ports: [port] }])).after;
  expect(
    run(written([{ addresses: [{ ip: "10.0.0.1" }], ports: [port] }]), before).summary,
  ).toEqual([]);
  expect(run(written([{ addresses: [{ ip: "10.0.0.9" }], ports: [port] }]), before)).toMatchObject({
    summary: ["update"],
    shown: ["IPv4 5432: 10.0.0.9"],
  });
  expect(
    run(written([{ addresses: [{ ip: "10.0.0.1" }], ports: [{ port: 80 }] }]), before),
  ).toMatchObject({
    summary: ["update"],
    shown: ["IPv4 80: 10.0.0.1"],
  });
  expect(run(written([]), before).summary).toEqual(["delete"]);
});

test("invalid and excess addresses are skipped with a warning event", () => {
  const addresses = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map((ip) => ({ ip }));
  expect(run(written([{ addresses, ports: [port] }]), [], 2)).toMatchObject({
    summary: [
      "create",
      "A max of 2 addresses can be mirrored to EndpointSlices per Endpoints subset. 1 addresses were skipped",
    ],
    shown: ["IPv4 5432: 10.0.0.1 10.0.0.2"],
  });
});
