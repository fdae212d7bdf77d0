// Compares the allocator with a brute-force search, and with results from upstream's allocator.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as core from "../../api/gen/core/v1.ts";
import type * as dra from "../../api/gen/resource/v1.ts";
import { withRuleTaints } from "../../api/rules/device-taints.ts";
import { seed } from "../../testing/seed.ts";
import { type AllocatorContext, allocate, InvalidPools } from "./allocator.ts";
import { capacityConsumedBy, formatCapacities } from "./capacity.ts";
import { attributeOf } from "./constraints.ts";
import { explainAllocationFailure } from "./explain.ts";
import { type Candidate, deviceId } from "./model.ts";
import { Pools } from "./pools.ts";
import { Selectors } from "./selectors.ts";

const DRIVER = "gpu.example.com";
const testNode = { metadata: { name: "n", labels: { zone: "a" } } } as unknown as core.Node;
const allFeatures = { partitionable: true, taints: true, consumableCapacity: true };

interface Cluster {
  slices: dra.ResourceSlice[];
  /** The names of allocated devices. */
  taken?: readonly string[];
  /** The bandwidth that other claims use, by the name of the shared device. */
  shared?: Record<string, number>;
  classes?: Record<string, dra.DeviceClassSpec>;
  features?: AllocatorContext["features"];
  node?: core.Node;
}

const contextFor = ({
  slices,
  taken = [],
  shared = {},
  classes = { any: {} },
  features = allFeatures,
}: Cluster): AllocatorContext => ({
  features,
  pools: new Pools(slices, features),
  selectors: new Selectors(features.consumableCapacity),
  allocatedState: {
    isExclusivelyAllocated: (id) => taken.includes(id.split("/").at(-1)!),
    consumedCapacity(id) {
      const used = shared[id.split("/").at(-1)!];
      return used === undefined ? undefined : new Map([["bandwidth", BigInt(used * 1e9)]]);
    },
    poolVersion: () => 0,
  },
  getDeviceClass: (name) =>
    classes[name] ? { metadata: { name }, spec: classes[name] } : undefined,
  newShareId: () => "part",
});

function run(cluster: Cluster, ...devices: dra.DeviceClaim[]): dra.AllocationResult[] | undefined {
  const claims = devices.map((d, i) => ({
    metadata: { name: `c${i}`, namespace: "ns" },
    spec: { devices: d },
  }));
  const search = allocate(cluster.node ?? testNode, claims, contextFor(cluster));
  for (;;) {
    const { done, value } = search.next();
    if (done) return value;
  }
}
const names = (results: dra.AllocationResult[] | undefined) =>
  results?.map((r) => r.devices!.results!.map((d) => `${d.request}: ${d.device}`));

const slice = (
  devices: dra.Device[],
  overrides: Partial<dra.ResourceSliceSpec> = {},
  name = "s",
): dra.ResourceSlice => ({
  metadata: { name },
  spec: {
    driver: DRIVER,
    nodeName: "n",
    pool: { name: "p", generation: 1, resourceSliceCount: 1 },
    devices,
    ...overrides,
  },
});
const exactly = (
  name: string,
  overrides: Partial<dra.ExactDeviceRequest> = {},
): dra.DeviceRequest => ({
  name,
  exactly: { deviceClassName: "any", allocationMode: "ExactCount", count: 1, ...overrides },
});
const selecting = (expression: string) => ({ selectors: [{ cel: { expression } }] });

test("finds an allocation whenever one exists", async () => {
  const device = fc.record({
    model: fc.constantFrom("a", "b"),
    numa: fc.nat(2),
    taken: fc.boolean(),
  });
  const request = fc.record({
    model: fc.constantFrom("a", "b", undefined),
    count: fc.integer({ min: 1, max: 2 }),
  });
  const claim = fc.record({
    requests: fc.array(request, { minLength: 1, maxLength: 2 }),
    together: fc.boolean(),
    apart: fc.boolean(),
  });
  await fc.assert(
    fc.property(
      fc.array(device, { maxLength: 6 }),
      fc.array(claim, { minLength: 1, maxLength: 2 }),
      (devices, claims) => {
        const all = devices.map(({ model, numa }, i) => ({
          name: `d${i}`,
          attributes: { model: { string: model }, numa: { int: numa } },
        }));
        const taken = devices.flatMap((d, i) => (d.taken ? [`d${i}`] : []));
        const specs = claims.map(({ requests, together, apart }) => ({
          requests: requests.map((r, i) =>
            exactly(`r${i}`, {
              count: r.count,
              ...(r.model ? selecting(`device.attributes['${DRIVER}'].model == '${r.model}'`) : {}),
            }),
          ),
          constraints: [
            ...(together ? [{ matchAttribute: `${DRIVER}/numa` }] : []),
            ...(apart ? [{ requests: ["r0"], distinctAttribute: `${DRIVER}/model` }] : []),
          ],
        }));
        // Tries every device in every position, and checks the constraints only at the end.
        const places = claims.flatMap((c, at) =>
          c.requests.flatMap((r, i) => Array.from({ length: r.count }, () => ({ at, i, ...r }))),
        );
        const holds = (chosen: readonly number[]) =>
          claims.every(({ together, apart }, at) => {
            const of = (keep: (place: (typeof places)[number]) => boolean) =>
              chosen.flatMap((d, n) =>
                places[n]!.at === at && keep(places[n]!) ? [devices[d]!] : [],
              );
            const first = of((p) => p.i === 0);
            return (
              (!together || new Set(of(() => true).map((d) => d.numa)).size === 1) &&
              (!apart || new Set(first.map((d) => d.model)).size === first.length)
            );
          });
        const possible = (chosen: readonly number[]): boolean => {
          const place = places[chosen.length];
          if (!place) return holds(chosen);
          return devices.some(
            (d, i) =>
              !d.taken &&
              !chosen.includes(i) &&
              (!place.model || place.model === d.model) &&
              possible([...chosen, i]),
          );
        };
        const found = run({ slices: [slice(all)], taken }, ...specs);
        expect(found !== undefined).toBe(possible([]));
        const allocated = found?.flatMap((r) => r.devices!.results!.map((d) => d.device)) ?? [];
        expect(new Set([...allocated, ...taken]).size).toBe(allocated.length + taken.length);
      },
    ),
    { numRuns: 150, seed },
  );
});

const four = [1, 2, 3, 4].map(
  (gi): dra.Device => ({ name: `d${gi}`, capacity: { memory: { value: `${gi}Gi` } } }),
);

test("chooses the first subrequest that can be satisfied", () => {
  const atLeast = (size: string) =>
    selecting(`device.capacity['${DRIVER}'].memory.compareTo(quantity('${size}')) >= 0`);
  const claim: dra.DeviceClaim = {
    requests: [
      {
        name: "r",
        firstAvailable: [
          {
            name: "huge",
            deviceClassName: "any",
            allocationMode: "ExactCount",
            count: 1,
            ...atLeast("9Gi"),
          },
          {
            name: "pair",
            deviceClassName: "any",
            allocationMode: "ExactCount",
            count: 2,
            ...atLeast("2Gi"),
          },
          { name: "one", deviceClassName: "any", allocationMode: "ExactCount", count: 1 },
        ],
      },
    ],
    config: ["r/pair", "r/one"].map((r) => ({
      requests: [r],
      opaque: { driver: DRIVER, parameters: { of: r } },
    })),
  };
  expect(names(run({ slices: [slice(four)] }, claim))).toEqual([["r/pair: d2", "r/pair: d3"]]);
  const [left] = run(
    {
      slices: [slice(four)],
      taken: ["d2", "d3"],
      classes: { any: { config: [{ opaque: { driver: "x", parameters: 1 } }] } },
    },
    claim,
  )!;
  expect(left!.devices).toEqual({
    results: [{ request: "r/one", driver: DRIVER, pool: "p", device: "d1" }],
    config: [
      { source: "FromClass", requests: ["r/one"], opaque: { driver: "x", parameters: 1 } },
      {
        source: "FromClaim",
        requests: ["r/one"],
        opaque: { driver: DRIVER, parameters: { of: "r/one" } },
      },
    ],
  });
});

test("allocationMode All allocates all devices or none, and fails while the pool is being updated", () => {
  const all = { requests: [exactly("r", { allocationMode: "All", count: 0 })] };
  expect(names(run({ slices: [slice(four)] }, all))![0]).toHaveLength(4);
  expect(run({ slices: [slice(four)], taken: ["d4"] }, all)).toBeUndefined();
  const half = slice(four, { pool: { name: "p", generation: 2, resourceSliceCount: 2 } });
  expect(() => run({ slices: [half] }, all)).toThrow(
    `claim ns/c0, request r: asks for all devices, but resource pool ${DRIVER}/p is currently being updated`,
  );
  expect(run({ slices: [half] }, { requests: [exactly("r")] })).toBeUndefined();
  const newer = slice(
    [{ name: "new" }],
    { pool: { name: "p", generation: 3, resourceSliceCount: 1 } },
    "t",
  );
  expect(names(run({ slices: [half, newer] }, all))).toEqual([["r: new"]]);
});

test("admin access does not make a device unavailable", () => {
  const admin = { requests: [exactly("r", { adminAccess: true, count: 4 })] };
  const [result] = run({ slices: [slice(four)], taken: ["d1", "d3"] }, admin)!;
  expect(result!.devices!.results).toHaveLength(4);
  expect(result!.devices!.results![0]).toMatchObject({ device: "d1", adminAccess: true });
});

test("partitions of a device are allocated until its counters run out", () => {
  const part = (name: string, value: string): dra.Device => ({
    name,
    consumesCounters: [{ counterSet: "card", counters: { memory: { value } } }],
  });
  const pool = { name: "p", generation: 1, resourceSliceCount: 2 };
  const { devices: _, ...spec } = slice([]).spec;
  const slices = [
    slice([part("whole", "40Gi"), part("half", "20Gi"), part("other", "20Gi")], { pool }),
    {
      metadata: { name: "z" },
      spec: {
        ...spec,
        pool,
        sharedCounters: [{ name: "card", counters: { memory: { value: "40Gi" } } }],
      },
    },
  ];
  expect(names(run({ slices }, { requests: [exactly("r", { count: 2 })] }))).toEqual([
    ["r: half", "r: other"],
  ]);
  expect(names(run({ slices, taken: ["half"] }, { requests: [exactly("r")] }))).toEqual([
    ["r: other"],
  ]);
  expect(run({ slices, taken: ["whole"] }, { requests: [exactly("r")] })).toBeUndefined();
});

test("a tainted device is for requests that tolerate it", () => {
  const slices = [
    slice([{ name: "ill", taints: [{ key: "ill", value: "yes", effect: "NoSchedule" }] }]),
  ];
  expect(run({ slices }, { requests: [exactly("r")] })).toBeUndefined();
  const tolerations = [{ key: "ill", operator: "Exists" as const }];
  expect(
    run({ slices }, { requests: [exactly("r", { tolerations })] })![0]!.devices!.results,
  ).toEqual([{ request: "r", driver: DRIVER, pool: "p", device: "ill", tolerations }]);
});

test("claims share a device until its capacity is used up", () => {
  const requestPolicy = { default: "1Gi", validRange: { min: "1Gi", step: "1Gi" } };
  const slices = [
    slice([
      {
        name: "nic",
        allowMultipleAllocations: true,
        capacity: { bandwidth: { value: "4Gi", requestPolicy } },
      },
    ]),
  ];
  const part = (bandwidth: string) => ({
    requests: [exactly("r", { capacity: { requests: { bandwidth } } })],
  });
  const found = run({ slices }, part("1500Mi"), part("2Gi"));
  expect(found!.map((r) => r.devices!.results![0]!.consumedCapacity)).toEqual([
    { bandwidth: "2Gi" },
    { bandwidth: "2Gi" },
  ]);
  expect(
    run({ slices }, part("1500Mi"), part("2Gi"), { requests: [exactly("r")] }),
  ).toBeUndefined();
});

test("a selector's error names its claim or class", () => {
  const broken = `device.attributes['${DRIVER}'].nope`;
  expect(() =>
    run({ slices: [slice(four)] }, { requests: [exactly("r", selecting(broken))] }),
  ).toThrow("claim ns/c0: selector #0: CEL runtime error: no such key: nope");
  expect(() =>
    run(
      { slices: [slice(four)], classes: { any: selecting(broken) } },
      { requests: [exactly("r")] },
    ),
  ).toThrow("class any: selector #0: CEL runtime error: no such key: nope");
});

test("a very long search can be abandoned", () => {
  const many = Array.from(
    { length: 30 },
    (_, i): dra.Device => ({ name: `d${i}`, attributes: { numa: { int: i } } }),
  );
  const requests = Array.from({ length: 12 }, (_, i) => exactly(`r${i}`, { count: 2 }));
  const constraints = requests
    .slice(0, -1)
    .map((r) => ({ requests: [r.name], distinctAttribute: `${DRIVER}/numa` }));
  const claim = {
    metadata: { name: "c", namespace: "ns" },
    spec: {
      devices: {
        requests,
        constraints: [...constraints, { requests: ["r11"], matchAttribute: `${DRIVER}/numa` }],
      },
    },
  };
  const search = allocate(testNode, [claim], contextFor({ slices: [slice(many)] }));
  for (let i = 0; i < 100; i++) expect(search.next().done).toBe(false);
});

test("an attribute without a domain is one of the driver's", () => {
  const at = {
    driver: DRIVER,
    device: { name: "d", attributes: { a: { int: 1 }, "other/a": { int: 2 } } },
  } as unknown as Candidate;
  expect([`${DRIVER}/a`, "other/a", "third/a"].map((name) => [...attributeOf(at, name)])).toEqual([
    ["int 1"],
    ["int 2"],
    [],
  ]);
  expect(deviceId({ driver: DRIVER, pool: "a/b", device: "d" })).toBe(`${DRIVER}/a/b/d`);
});

test("a device that skips node operations needs the gate and a node that declares it, and its result lists them", () => {
  const slices = [slice([{ name: "d" }], { skipNodeOperations: ["*"] })];
  const node = { ...testNode, status: { declaredFeatures: ["DRAOptionalNodeOperations"] } };
  const features = { ...allFeatures, optionalNodeOperations: true };
  const claim = { requests: [exactly("r")] };
  expect([run({ slices, node }, claim), run({ slices, features }, claim)]).toEqual([
    undefined,
    undefined,
  ]);
  expect(run({ slices, node, features }, claim)).toMatchObject([
    { devices: { results: [{ device: "d", skipNodeOperations: ["*"] }] } },
  ]);
});

const nic = (name: string, more: Partial<dra.Device> = {}): dra.Device => ({
  name,
  allowMultipleAllocations: true,
  capacity: { bandwidth: { value: "10" } },
  ...more,
});
const wanting = (
  bandwidth: string,
  more: Partial<dra.ExactDeviceRequest> = {},
): dra.DeviceClaim => ({
  requests: [exactly("r", { capacity: { requests: { bandwidth } }, ...more })],
});
const allDevices = { allocationMode: "All", count: 0 } as const;
const twoSlices = { name: "p", generation: 1, resourceSliceCount: 2 };
const twoNics = [slice([nic("a"), nic("b")])];
const onNuma = (name: string, numa: dra.DeviceAttribute): dra.Device =>
  nic(name, { attributes: { numa } });

/** A pool whose devices each take one of a card's slots. */
function card(slots: string, devices: dra.Device[], driver = DRIVER): dra.ResourceSlice[] {
  const consumesCounters = [{ counterSet: "card", counters: { slots: { value: "1" } } }];
  const sharedCounters = [{ name: "card", counters: { slots: { value: slots } } }];
  return [
    slice(
      devices.map((device) => ({ ...device, consumesCounters })),
      { driver, pool: twoSlices },
    ),
    slice([], { driver, pool: twoSlices, sharedCounters }),
  ];
}

const orOne = (first: Partial<dra.DeviceSubRequest>): dra.DeviceClaim => ({
  requests: [
    {
      name: "r",
      firstAvailable: [
        { name: "first", deviceClassName: "any", ...first },
        { name: "one", deviceClassName: "any" },
      ],
    },
  ],
});

test.each<[title: string, Cluster, dra.DeviceClaim, devices: string | undefined]>([
  [
    "All waits for a shared device that is used up (kubernetes#140769)",
    { slices: twoNics, shared: { a: 8 } },
    wanting("5", allDevices),
    undefined,
  ],
  [
    "a shared device has room for a further claim (kubernetes#133706)",
    { slices: twoNics, shared: { a: 5 } },
    wanting("5"),
    "a",
  ],
  [
    "a device with shares is not allocated exclusively (kubernetes#140798)",
    { slices: [slice([{ name: "a" }, { name: "b" }])], shared: { a: 1 } },
    { requests: [exactly("r")] },
    "b",
  ],
  [
    "a negative capacity is not allocated (kubernetes#140442)",
    { slices: twoNics },
    wanting("-5"),
    undefined,
  ],
  [
    "a shared partition is counted once (kubernetes#134103, #140437)",
    { slices: card("1", [nic("a")]), shared: { a: 0 } },
    wanting("5"),
    "a",
  ],
  [
    "a shared partition excludes the others (kubernetes#139040)",
    { slices: card("1", [nic("a"), nic("b")]), shared: { a: 10 } },
    wanting("5"),
    undefined,
  ],
  [
    "All takes partitions, with a counter beyond int64 (kubernetes#138885, #140518)",
    { slices: card("1e30", [nic("a"), nic("b")]) },
    wanting("1", allDevices),
    "a,b",
  ],
  [
    "two drivers' pools of one name have their own counters (kubernetes#140435)",
    { slices: [...card("0", [nic("a")]), ...card("1", [nic("b")], "other")] },
    wanting("1"),
    "b",
  ],
  [
    "backtracking releases counters and list attributes (kubernetes#140431, #140325)",
    {
      slices: card("2", [
        onNuma("a", { ints: [0] }),
        onNuma("b", { ints: [1, 2] }),
        onNuma("c", { ints: [2] }),
      ]),
    },
    { ...wanting("1", { count: 2 }), constraints: [{ matchAttribute: `${DRIVER}/numa` }] },
    "b,c",
  ],
  [
    "distinctAttribute holds within a request (kubernetes#140600)",
    { slices: [slice([0, 1, 0, 2].map((int, i) => onNuma(`d${i}`, { int })))] },
    { ...wanting("1", { count: 3 }), constraints: [{ distinctAttribute: `${DRIVER}/numa` }] },
    "d0,d1,d3",
  ],
  [
    "All ignores the pool's slices for other nodes (kubernetes#134466)",
    {
      slices: [
        slice([nic("a")], { pool: twoSlices }),
        slice([nic("b")], { pool: twoSlices, nodeName: "other" }),
      ],
    },
    wanting("1", allDevices),
    "a",
  ],
  [
    "a failed subrequest for All falls back (kubernetes#137347)",
    { slices: [slice(four)], taken: ["d2"] },
    orOne(allDevices),
    "d1",
  ],
  [
    "an oversized subrequest falls back (kubernetes#141307)",
    { slices: [slice(four)] },
    orOne({ count: 2 ** 63 }),
    "d1",
  ],
  [
    "a range can have fractional steps (kubernetes#140161)",
    {
      slices: [
        slice([
          nic("a", {
            capacity: {
              bandwidth: {
                value: "500m",
                requestPolicy: { validRange: { min: "100m", step: "100m" } },
              },
            },
          }),
        ]),
      ],
      features: { ...allFeatures, fractionalCapacityRange: true },
    },
    wanting("250m"),
    "a",
  ],
  [
    "a DeviceTaintRule without a selector taints nothing (kubernetes#141648)",
    {
      slices: [
        withRuleTaints(twoNics[0]!, [
          { metadata: {}, spec: { taint: { key: "k", effect: "NoSchedule" } } },
        ]),
      ],
    },
    wanting("1"),
    "a",
  ],
])("%s", (_, cluster, claim, devices) => {
  expect(
    run(cluster, claim)?.[0]
      ?.devices?.results?.map((r) => r.device)
      .join(),
  ).toBe(devices);
});

test("an incomplete pool rejects only its node for All (kubernetes#141898)", () => {
  const slices = [slice(four, { pool: twoSlices })];
  expect(() => run({ slices }, wanting("1", allDevices))).toThrow(InvalidPools);
});

test.each<[Partial<dra.ExactDeviceRequest>, string]>([
  [{ count: 2 }, "wants 2 and can have 1: 1 in use, 1 tainted (3 devices are here)"],
  [{ allocationMode: "All", adminAccess: true }, "wants all and can have 2: 1 tainted"],
  [
    { count: 4, adminAccess: true, tolerations: [{ operator: "Exists" }] },
    "wants 4 and can have 3 (3",
  ],
  [selecting("false"), "can have 0: 3 excluded by its selectors"],
  [{ deviceClassName: "none" }, "can have 0: 3 not of class none"],
  [{}, "each request could be fulfilled"],
])("the failure of the request %j is explained", (request, explanation) => {
  const context = contextFor({
    slices: [
      slice([
        { name: "a" },
        { name: "b" },
        { name: "c", taints: [{ key: "k", effect: "NoSchedule" }] },
      ]),
    ],
    taken: ["b"],
    classes: { any: {}, none: selecting("false") },
  });
  const claim = {
    metadata: { name: "c" },
    spec: { devices: { requests: [exactly("r", request)] } },
  };
  expect(explainAllocationFailure(testNode, [claim], context)).toContain(explanation);
});

test.each<[dra.CapacityRequestPolicy, string, string | undefined]>([
  [{ validRange: { min: "2", max: "6" } }, "1", "2"],
  [{ validRange: { min: "2", max: "6" } }, "6", "6"],
  [{ validRange: { min: "2", max: "6" } }, "7", undefined],
  [{ validRange: { min: "2", step: "4" } }, "7", "10"],
  [{ validValues: ["2", "4"] }, "2", "2"],
  [{ validValues: ["2", "4"] }, "3", "4"],
  [{ validValues: ["2", "4"] }, "5", undefined],
  [{ default: "1" }, "0", "0"],
])("under the policy %j, a request for %s consumes %p", (requestPolicy, amount, expected) => {
  const device = { name: "d", capacity: { a: { value: "10", requestPolicy } } };
  const consumed = capacityConsumedBy({ requests: { a: amount } }, device, undefined);
  expect(consumed && formatCapacities(consumed).a).toBe(expected);
  expect(capacityConsumedBy({ requests: { other: amount } }, device, undefined)).toBeUndefined();
});

test("a claim gets the devices that its node can reach, and keeps their node selector", () => {
  const inZone = (zone: string): core.NodeSelector => ({
    nodeSelectorTerms: [{ matchExpressions: [{ key: "zone", operator: "In", values: [zone] }] }],
  });
  const devices = [
    { name: "far", nodeName: "other" },
    { name: "b", nodeSelector: inZone("b") },
    { name: "a1", nodeSelector: inZone("a") },
    { name: "a2", nodeSelector: inZone("a") },
  ];
  const slices = [slice(devices, { nodeName: undefined, perDeviceNodeSelection: true })];
  const claim = { requests: [exactly("r", { count: 2 })] };
  expect(names(run({ slices }, claim))).toEqual([["r: a1", "r: a2"]]);
  expect(run({ slices }, claim)![0]!.nodeSelector).toEqual(inZone("a"));
  expect(
    run({ slices, features: { ...allFeatures, partitionable: false } }, claim),
  ).toBeUndefined();
  expect(
    run(
      {
        slices: [
          slice([{ name: "a" }, { name: "b" }], { nodeName: undefined, nodeSelector: inZone("b") }),
        ],
      },
      claim,
    ),
  ).toBeUndefined();
});

test.each<[string, dra.ResourceSlice]>([
  ["a duplicate device", slice([{ name: "a" }, { name: "a" }])],
  [
    "an unknown counter set",
    slice([{ name: "a", consumesCounters: [{ counterSet: "x", counters: {} }] }]),
  ],
  [
    "a duplicate counter set",
    slice([{ name: "a" }], {
      sharedCounters: [
        { name: "x", counters: {} },
        { name: "x", counters: {} },
      ],
    }),
  ],
])("a pool with %s is not used, and does not stop another pool", (_, bad) => {
  const claim = { requests: [exactly("r")] };
  expect(() => run({ slices: [bad] }, claim)).toThrow(InvalidPools);
  expect(
    names(run({ slices: [bad, slice([{ name: "good" }], { driver: "other.test" }, "t")] }, claim)),
  ).toEqual([["r: good"]]);
});

test("an allocation has the configuration of the requests that were chosen", () => {
  const firstAvailable = [
    { name: "two", count: 2 },
    { name: "one", count: 1 },
  ].map((sub) => ({ ...exactly("").exactly!, ...sub }));
  const config = [[], ["r"], ["r/one"], ["r/two"]].map((requests) => ({ requests }));
  const [result] = run(
    { slices: [slice([{ name: "a" }])] },
    { requests: [{ name: "r", firstAvailable }], config },
  )!;
  expect(result!.devices!.config!.map(({ requests }) => requests)).toEqual([[], ["r"], ["r/one"]]);
});
