// Scenarios for dynamic resource allocation. What a version lacks, the API server drops in both
// clusters.
import { createPod } from "./placement.ts";
import {
  create,
  createNode,
  type Dice,
  NODES,
  nodeName,
  patchSpec,
  SCOPE,
  type Scenario,
  type Step,
} from "./scenario.ts";

const DRIVER = `${SCOPE}.example.com`;
const CLASS = `${SCOPE}-class`;
const EXTENDED = `${DRIVER}/gpu`;
const runKubelets: Step = { do: "runKubelets", times: 2 };

const taint = (dice: Dice): object => ({
  key: "broken",
  effect: dice.pick("NoSchedule", "NoExecute", "NoExecute"),
});
const counters = (value: number): object => ({ memory: { value: `${value}Gi` } });

type Flavor = "plain" | "partitioned" | "shared";

function devicesOf(dice: Dice, flavor: Flavor): object[] {
  const requestPolicy = dice.pick<object | undefined>(
    undefined,
    { default: "2Gi", validRange: { min: "2Gi", step: "2Gi" } },
    { default: "1Gi", validValues: ["1Gi", "4Gi"] },
  );
  return Array.from({ length: dice.int(1, 3) }, (_, i) => ({
    name: `gpu${i}`,
    attributes: { model: { string: dice.pick("small", "large") }, numa: { int: dice.int(0, 1) } },
    capacity: {
      memory: {
        value: dice.pick("4Gi", "8Gi"),
        requestPolicy: flavor === "shared" ? requestPolicy : undefined,
      },
    },
    allowMultipleAllocations: flavor === "shared" || undefined,
    consumesCounters:
      flavor === "partitioned"
        ? [{ counterSet: "card", counters: counters(dice.int(2, 6)) }]
        : undefined,
  }));
}

function slices(index: number, devices: object[], flavor: Flavor): Step[] {
  const node = nodeName(index);
  const parts =
    flavor === "partitioned"
      ? [{ devices }, { sharedCounters: [{ name: "card", counters: counters(8) }] }]
      : [{ devices }];
  const common = {
    driver: DRIVER,
    nodeName: node,
    pool: { name: node, generation: 1, resourceSliceCount: parts.length },
  };
  return parts.map((part, i) =>
    create("resource.k8s.io/v1/ResourceSlice", `${node}-part${i}`, {
      spec: { ...common, ...part },
    }),
  );
}

function claimSpec(dice: Dice, flavor: Flavor, minor: number): object {
  // Before 1.36, upstream can give a subrequest for all devices only some of them.
  const request = (mayTakeAll = minor >= 36): object => ({
    deviceClassName: CLASS,
    ...dice.pick<object>(
      {},
      {},
      { count: 2 },
      flavor === "shared" || !mayTakeAll ? {} : { allocationMode: "All" },
    ),
    selectors: dice.maybe(0.3, [
      { cel: { expression: `device.attributes["${DRIVER}"].model == "large"` } },
    ]),
    tolerations: dice.maybe(0.3, [
      {
        operator: "Exists",
        ...dice.pick<object>(
          {},
          { effect: "NoExecute", tolerationSeconds: dice.pick(undefined, 0) },
        ),
      },
    ]),
    capacity:
      flavor === "shared"
        ? dice.maybe(0.7, { requests: { memory: dice.pick("1Gi", "3Gi") } })
        : undefined,
  });
  const requests = ["first", "second"].slice(0, dice.pick(1, 1, 2)).map((name) => ({
    name,
    ...dice.pick<object>(
      { exactly: request(true) },
      { exactly: request(true) },
      { firstAvailable: ["a", "b"].map((name) => ({ name, ...request() })) },
    ),
  }));
  const config = dice.maybe(0.4, [
    {
      requests: dice.pick([], ["first"]),
      opaque: { driver: DRIVER, parameters: { from: "claim" } },
    },
  ]);
  const constraints = requests.some((r) => JSON.stringify(r).includes("All"))
    ? undefined
    : dice.maybe(0.3, [{ matchAttribute: `${DRIVER}/numa` }]);
  return { devices: { requests, config, constraints } };
}

/** Whether a version has dynamic resource allocation by default. */
export const hasDevices = (version: string): boolean => version !== "1.33";

/** @param minor of the Kubernetes version */
export function devices(dice: Dice, minor: number): Scenario {
  const flavor =
    minor >= 36 ? dice.pick<Flavor>("plain", "plain", "partitioned", "shared") : "plain";
  const published = Array.from({ length: NODES }, () => devicesOf(dice, flavor));
  const setup = [
    ...published.map((_, i) =>
      createNode(i, { pods: "110", ...dice.maybe(0.2, { [EXTENDED]: "1" }) }),
    ),
    ...published.flatMap((all, i) => slices(i, all, flavor)),
    create("resource.k8s.io/v1/DeviceClass", CLASS, {
      spec: {
        selectors: [{ cel: { expression: `device.driver == "${DRIVER}"` } }],
        config: dice.maybe(0.3, [{ opaque: { driver: DRIVER, parameters: { from: "class" } } }]),
        extendedResourceName: EXTENDED,
      },
    }),
    create("resource.k8s.io/v1/ResourceClaim", "common", { spec: claimSpec(dice, flavor, minor) }),
    ...[0, 1].map((i) =>
      create("resource.k8s.io/v1/ResourceClaimTemplate", `template${i}`, {
        spec: { spec: claimSpec(dice, flavor, minor) },
      }),
    ),
  ];
  // Upstream reserves and releases a shared claim without end once one of its pods has exited.
  const isShared = dice.pick(true, false);
  const pod = (name: string): Step[] => {
    const limit = (): object => ({ resources: { limits: { [EXTENDED]: String(dice.int(1, 2)) } } });
    const source = dice.maybe(isShared ? 0.6 : 0, { resourceClaimName: "common" }) ?? {
      resourceClaimTemplateName: `template${dice.int(0, 1)}`,
    };
    // See accepted.ts.
    const dependsOnPatch = minor === 37 && JSON.stringify([setup, taints]).includes("NoExecute");
    return dice.maybe(dependsOnPatch ? 0 : 0.3, true)
      ? createPod(
          dice,
          name,
          { initContainers: dice.maybe(0.4, [{ name: "i", image: "ok1", ...limit() }]) },
          limit(),
        )
      : createPod(dice, name, { resourceClaims: [{ name: "gpu", ...source }] });
  };
  const node = dice.int(0, NODES - 1);
  const tainted = published[node]!.map((device) => ({
    ...device,
    taints: dice.maybe(0.7, [taint(dice)]),
  }));
  const taints = dice.pick(
    patchSpec("resource.k8s.io/v1/ResourceSlice", `${nodeName(node)}-part0`, { devices: tainted }),
    minor >= 37
      ? create("resource.k8s.io/v1/DeviceTaintRule", `${SCOPE}-rule`, {
          spec: { deviceSelector: { driver: DRIVER, pool: nodeName(node) }, taint: taint(dice) },
        })
      : runKubelets,
  );
  const release: Step = { do: isShared ? "deletePod" : "failPod", nth: dice.int(0, 3) };
  return {
    family: "devices",
    setup,
    steps: [
      ...pod("p0"),
      ...pod("p1"),
      ...pod("p2"),
      release,
      runKubelets,
      taints,
      runKubelets,
      ...pod("p3"),
    ],
  };
}
