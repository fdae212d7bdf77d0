// What the ResourceQuota plugin charges for a write. quota.test.ts has the transactions.
import { expect, test } from "bun:test";
import { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type { Compare } from "../../../client/etcd/store-client.ts";
import {
  type KindName,
  PluginHarness,
  type RequestOptions,
  refusalOf,
} from "../../testing/plugin-harness.ts";
import type { LimitedResource } from "../model/configuration.ts";
import { resourceQuota } from "./mod.ts";

type List = Record<string, string>;

const metadata = { name: "a", namespace: "n" };
const quotaOf = (hard: List, used: List, spec: object = {}): object => ({
  metadata: { name: "q", namespace: "n" },
  spec,
  status: { hard, used },
});
const podOf = (requests?: List, spec?: object): object => ({
  metadata,
  spec: { containers: [{ name: "c", resources: { requests } }], ...spec },
});
const claimOf = (storage: string, allocated?: string): object => ({
  metadata,
  spec: { resources: { requests: { storage } } },
  status: { allocatedResources: { storage: allocated } },
});

interface Setup extends RequestOptions {
  readonly cluster?: PluginHarness;
  readonly limited?: LimitedResource[];
}

/** The usage that the write stores in the quota, if any, or else why it is refused. */
async function write(
  quota: object | undefined,
  kind: KindName,
  object: object,
  { cluster = new PluginHarness(), limited, ...options }: Setup = {},
): Promise<List | string | undefined> {
  let stored: List | undefined;
  const compare = [{} as Compare];
  cluster.store("v1/ResourceQuota", ...(quota ? [quota] : []));
  cluster.source.updateInTxn = async (_primary, _group, _resource, quotas, change) =>
    quotas
      .flatMap((current) => (change(current) as core.ResourceQuota | undefined) ?? [])
      .map(({ status }) => ({
        txnPart: { compare, ops: [] },
        settle() {
          stored = status!.used;
        },
      }));
  const request = cluster.request(kind, object, options);
  const refusal = await refusalOf(async () => {
    await cluster.plugin(resourceQuota, { ResourceQuota: limited }).validate!(request);
    const part = await request.attempt.buildTxnPart();
    await request.attempt.finish(true);
    expect(part?.compare ?? []).toEqual(stored ? compare : []);
  });
  return refusal ? `${refusal.code} ${refusal.message?.replace(/^.*?: /, "")}` : stored;
}

test("a write may use a quota up, and other usage stays as it is", async () => {
  const quota = quotaOf(
    { pods: "2", cpu: "1", secrets: "1" },
    { pods: "1", cpu: "400m", secrets: "5" },
  );
  expect(await write(quota, "v1/Pod", podOf({ cpu: "600m" }))).toEqual({
    pods: "2",
    cpu: "1",
    secrets: "5",
  });
  expect(await write(quota, "v1/Pod", podOf({ cpu: "601m" }))).toBe(
    "403 exceeded quota: q, requested: cpu=601m, used: cpu=400m, limited: cpu=1",
  );
});

test("a pod must request what the quota limits, and no negative amount", async () => {
  const quota = quotaOf({ cpu: "1" }, { cpu: "0" });
  expect(await write(quota, "v1/Pod", podOf())).toBe(
    "403 failed quota: q: must specify cpu for: c",
  );
  expect(await write(quota, "v1/Pod", podOf({ cpu: "-1" }))).toStartWith(
    "403 quota usage is negative for resource(s): ",
  );
});

test("a write that adds nothing is admitted by an exceeded quota", async () => {
  const quota = quotaOf({ cpu: "1" }, { cpu: "2" });
  expect(await write(quota, "v1/Pod", podOf({ cpu: "0" }))).toBeUndefined();
});

test("an exceeded limit does not stop a write that adds only to another", async () => {
  const quota = quotaOf({ cpu: "1", pods: "1" }, { cpu: "2", pods: "0" });
  expect(await write(quota, "v1/Pod", podOf({ cpu: "0" }))).toEqual({ cpu: "2", pods: "1" });
});

test("a quota that cannot be read fails the write, and is not reported as exceeded", async () => {
  const quota = quotaOf({ secrets: "1" }, { secrets: "many" });
  await expect(write(quota, "v1/Secret", { metadata })).rejects.toThrow("quantities must match");
});

test("a refusal gives an increase in the unit of the new amount", async () => {
  const quota = quotaOf({ "requests.storage": "1" }, { "requests.storage": "0" });
  const options = { old: claimOf("1024") };
  expect(await write(quota, "v1/PersistentVolumeClaim", claimOf("5Ki"), options)).toContain(
    "requested: requests.storage=4Ki,",
  );
});

test("only the kinds whose usage is unknown are refused", async () => {
  const quota = quotaOf({ pods: "1", cpu: "1", secrets: "1" }, { pods: "0", secrets: "0" });
  expect(await write(quota, "v1/Pod", podOf({ cpu: "1" }))).toBe(
    "403 status unknown for quota: q, resources: cpu,pods",
  );
  expect(await write(quota, "v1/Secret", { metadata })).toEqual({ pods: "0", secrets: "1" });
});

test("a dry run is checked, but not charged", async () => {
  const dryRun = (secrets: string) =>
    write(
      quotaOf({ secrets }, { secrets: "0" }),
      "v1/Secret",
      { metadata },
      { context: { dryRun: true } },
    );
  expect(await dryRun("1")).toBeUndefined();
  expect(await dryRun("0")).toStartWith("403 exceeded quota");
});

test("an update is charged for its increase, and a decrease is left to the controller", async () => {
  const quota = quotaOf({ "requests.storage": "5" }, { "requests.storage": "3" });
  const resize = (storage: string) =>
    write(quota, "v1/PersistentVolumeClaim", claimOf(storage), { old: claimOf("2") });
  expect(await resize("4")).toEqual({ "requests.storage": "5" });
  expect(await resize("5")).toStartWith("403 exceeded quota: q, requested: requests.storage=3,");
  expect([await resize("2"), await resize("1")]).toEqual([undefined, undefined]);
});

test("a status update is charged beyond the limit, because it reports what has happened", async () => {
  const quota = quotaOf({ "requests.storage": "2" }, { "requests.storage": "2" });
  const options = { old: claimOf("2"), subresource: "status" };
  expect(await write(quota, "v1/PersistentVolumeClaim", claimOf("2", "3"), options)).toEqual({
    "requests.storage": "3",
  });
});

test("a pod is charged in full when an update moves it into a quota's scope", async () => {
  const quota = quotaOf({ pods: "1" }, { pods: "0" }, { scopes: ["Terminating"] });
  expect(await write(quota, "v1/Pod", podOf())).toBeUndefined();
  const terminating = podOf({}, { activeDeadlineSeconds: 1 });
  expect(await write(quota, "v1/Pod", terminating, { old: podOf() })).toEqual({ pods: "1" });
});

test.each<[string, KindName, RequestOptions]>([
  ["an eviction", "v1/Pod", { subresource: "eviction" }],
  ["an update of a counted object", "v1/Secret", { old: { metadata } }],
  ["a deletion", "v1/PersistentVolumeClaim", { operation: "delete", old: claimOf("1") }],
  ["an Event", "v1/Event", {}],
])("%s is admitted while the usage is unknown", async (_, kind, options) => {
  const hard = { pods: "0", secrets: "0", persistentvolumeclaims: "0", "count/events": "0" };
  expect(await write(quotaOf(hard, {}), kind, podOf(), options)).toBeUndefined();
});

test("a limited resource needs a quota, unless it is cluster-scoped", async () => {
  const limited = ["secrets", "nodes"].map((resource) => ({ resource, matchContains: [resource] }));
  expect(await write(undefined, "v1/Secret", { metadata })).toBeUndefined();
  expect(await write(undefined, "v1/Secret", { metadata }, { limited })).toBe(
    "403 insufficient quota to consume: count/secrets,secrets",
  );
  const used = { secrets: "0", "count/secrets": "0" };
  const hard = { secrets: "1", "count/secrets": "1" };
  expect(await write(quotaOf(hard, used), "v1/Secret", { metadata }, { limited })).toEqual(hard);
  expect(await write(undefined, "v1/Node", { metadata: {} }, { limited })).toBeUndefined();
});

test("a limited resource needs no quota for an update that adds nothing", async () => {
  const limited = [{ resource: "persistentvolumeclaims", matchContains: ["storage"] }];
  const resize = (storage: string) =>
    write(undefined, "v1/PersistentVolumeClaim", claimOf(storage), { old: claimOf("2"), limited });
  expect(await resize("1")).toBeUndefined();
  expect(await resize("3")).toBe("403 insufficient quota to consume: requests.storage");
});

test.each([true, false])(
  "a ResourceClaim counts as an extended resource if DRAExtendedResource is on: %p",
  async (DRAExtendedResource) => {
    const cluster = new PluginHarness(new FeatureGates({ DRAExtendedResource }, "1.36")).store(
      "resource.k8s.io/v1/DeviceClass",
      { metadata: { name: "gpu" }, spec: { extendedResourceName: "example.com/gpu" } },
    );
    const exactly = { deviceClassName: "gpu", allocationMode: "ExactCount", count: 2 };
    const claim = { metadata, spec: { devices: { requests: [{ exactly }] } } };
    const name = "requests.example.com/gpu";
    const quota = quotaOf({ [name]: "2" }, { [name]: "0" });
    expect(await write(quota, "resource.k8s.io/v1/ResourceClaim", claim, { cluster })).toEqual(
      DRAExtendedResource ? { [name]: "2" } : undefined,
    );
  },
);
