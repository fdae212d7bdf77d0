// Shared devices and list attributes, from the API server's validation to the scheduler's
// allocation.
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { KubeObject } from "../api/object.ts";
import { Cluster } from "./cluster.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ kubernetesVersion: "1.38", nodes: 1, simulated: true });
  await create("DeviceClass", "any", {});
});
afterAll(() => cluster?.stop());

const create = (kind: string, name: string, spec: object) =>
  cluster.apply({ apiVersion: "resource.k8s.io/v1", kind, metadata: { name }, spec } as KubeObject);

const offer = (name: string, devices: readonly object[]) =>
  create("ResourceSlice", name, {
    driver: name,
    allNodes: true,
    pool: { name, generation: 1, resourceSliceCount: 1 },
    devices: devices.map((device, i) => ({ name: `d${i}`, ...device })),
  });

const shared = (requestPolicy: object): object => ({
  allowMultipleAllocations: true,
  capacity: { cores: { value: "4", requestPolicy } },
});

async function allocate(name: string, exactly: object, constraints: readonly object[] = []) {
  await create("ResourceClaim", name, {
    devices: {
      requests: [{ name: "r", exactly: { deviceClassName: "any", ...exactly } }],
      constraints,
    },
  });
  const spec = {
    containers: [{ name: "c", image: "i" }],
    resourceClaims: [{ name: "c", resourceClaimName: name }],
  };
  await cluster.apply({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec } as KubeObject);
  const { status } = await cluster.waitFor(
    "resource.k8s.io/v1/ResourceClaim",
    name,
    (claim) => claim.status?.allocation !== undefined,
  );
  return status!.allocation!.devices!.results!;
}

test.each<[policy: object, message: string]>([
  [{ validValues: ["1"] }, "default: Required value: required when validValues is defined"],
  [{ default: "1", validValues: ["2", "1"] }, "values must be sorted in ascending order"],
  [
    { default: "3", validValues: ["1", "2"] },
    "default value is not valid according to the requestPolicy",
  ],
  [
    { default: "1", validRange: { min: "1", step: "0" } },
    'step: Invalid value: "0": must be greater than zero',
  ],
  [
    { default: "1", validRange: { min: "1", max: "4", step: "2" } },
    "value is not a multiple of a given step (2) from (1)",
  ],
  [{ default: "1", validRange: { min: "1", max: "8" } }, "max is larger than capacity value: 4"],
  [
    { default: "1", validRange: { min: "1", step: "1500u" } },
    "value cannot be represented as a milli value",
  ],
])("the request policy %j is rejected", async (policy, message) => {
  await expect(offer("wrong", [shared(policy)])).rejects.toThrow(message);
});

test("a toleration is validated", async () => {
  const tolerations = [{ operator: "Exists", value: "x" }];
  await expect(allocate("wrong", { tolerations })).rejects.toThrow(
    "must be empty for operator `Exists`",
  );
});

test("a selector may search an attribute's text", async () => {
  await offer(
    "text",
    ["small", "a100"].map((string) => ({ attributes: { model: { string } } })),
  );
  const expression = 'device.driver == "text" && device.attributes["text"].model.contains("100")';
  expect(await allocate("text", { selectors: [{ cel: { expression } }] })).toMatchObject([
    { device: "d1" },
  ]);
});

test("a request is rounded up to a fractional step", async () => {
  await offer("fractional", [
    shared({ default: "500m", validRange: { min: "500m", step: "250m" } }),
  ]);
  expect(await allocate("part", { capacity: { requests: { cores: "600m" } } })).toMatchObject([
    { consumedCapacity: { cores: "750m" } },
  ]);
});

test("a request for two devices does not get one shared device twice", async () => {
  await offer("twice", [shared({ default: "1" }), shared({ default: "1" })]);
  const selectors = [{ cel: { expression: 'device.driver == "twice"' } }];
  expect((await allocate("two", { count: 2, selectors })).map(({ device }) => device)).toEqual([
    "d0",
    "d1",
  ]);
});

test("lists match if they have a value in common, and are distinct if they have none", async () => {
  await offer(
    "lists",
    [{ ints: [0, 1] }, { ints: [2, 3] }, { ints: [3, 4] }, { int: 1 }, { ints: [5] }].map(
      (numa) => ({ attributes: { numa } }),
    ),
  );
  const selectors = [
    {
      cel: {
        expression: 'device.driver == "lists" && !device.attributes["lists"].numa.includes(2)',
      },
    },
  ];
  const devices = async (name: string, constraint: string) =>
    (await allocate(name, { count: 2, selectors }, [{ [constraint]: "lists/numa" }])).map(
      ({ device }) => device,
    );
  expect(await devices("matching", "matchAttribute")).toEqual(["d0", "d3"]);
  expect(await devices("distinct", "distinctAttribute")).toEqual(["d2", "d4"]);
});
