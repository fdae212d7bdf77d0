// Starts the API server on a store that kube-apiserver has used, or with its settings.
import { describe, expect, test } from "bun:test";
import { builtinSchema } from "../api/codec/protobuf-decode.ts";
import { encodeProtobuf } from "../api/codec/protobuf-encode.ts";
import type { KubeObject } from "../api/object.ts";
import { copyLog } from "../platform/log.ts";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer } from "../testing/api-server.ts";
import { eventually } from "../testing/until.ts";

type Stored = KubeObject & { apiVersion: string; kind: string };

const metadata = { name: "old", uid: "5a0c6f0e-0000-4000-8000-000000000001" };
const request = { deviceClassName: "gpu", allocationMode: "ExactCount", count: 2 };
const claimInV1beta1 = { devices: { requests: [{ name: "a", ...request }] } };
const claimInV1 = { devices: { requests: [{ name: "a", exactly: request }] } };
const slice = { driver: "example.com", nodeName: "n", pool: { name: "p", resourceSliceCount: 1 } };
const attributes = { model: { string: "large" } };
const mutations = [{ patchType: "JSONPatch", jsonPatch: { expression: "[]" } }];

/** `stored` and `served` are the fields in each version, if they differ. */
const storedObjects = [
  {
    type: "admissionregistration.k8s.io/v1alpha1/MutatingAdmissionPolicy",
    path: "v1beta1/mutatingadmissionpolicies",
    stored: { spec: { mutations, reinvocationPolicy: "Never" } },
  },
  {
    type: "admissionregistration.k8s.io/v1alpha1/MutatingAdmissionPolicyBinding",
    path: "v1beta1/mutatingadmissionpolicybindings",
    stored: { spec: { policyName: "other" } },
  },
  {
    type: "certificates.k8s.io/v1alpha1/ClusterTrustBundle",
    path: "v1beta1/clustertrustbundles",
    stored: { spec: { trustBundle: "pem" } },
  },
  {
    type: "storage.k8s.io/v1alpha1/VolumeAttributesClass",
    path: "v1/volumeattributesclasses",
    stored: { driverName: "example.com", parameters: { iops: "5" } },
  },
  {
    type: "resource.k8s.io/v1beta1/DeviceClass",
    path: "v1/deviceclasses",
    stored: { spec: { selectors: [{ cel: { expression: "true" } }] } },
  },
  {
    type: "resource.k8s.io/v1beta1/ResourceSlice",
    path: "v1/resourceslices",
    stored: { spec: { ...slice, devices: [{ name: "d", basic: { attributes } }] } },
    served: { spec: { ...slice, devices: [{ name: "d", attributes }] } },
  },
  {
    type: "resource.k8s.io/v1beta1/ResourceClaim",
    path: "v1/namespaces/default/resourceclaims",
    stored: { spec: claimInV1beta1 },
    served: { spec: claimInV1 },
  },
  {
    type: "resource.k8s.io/v1beta1/ResourceClaimTemplate",
    path: "v1/namespaces/default/resourceclaimtemplates",
    stored: { spec: { spec: claimInV1beta1 } },
    served: { spec: { spec: claimInV1 } },
  },
];

const encoders = {
  JSON: (object: Stored): Uint8Array => Buffer.from(JSON.stringify(object)),
  protobuf(object: Stored): Uint8Array {
    const apiVersion = object.apiVersion.replace("alpha", "beta");
    return encodeProtobuf(builtinSchema({ apiVersion, kind: object.kind })!, object);
  },
};

describe.each(Object.entries(encoders))("stored as %s", (_, encode) => {
  test("objects in upstream's storage versions are served and can be deleted", async () => {
    const store = new MemoryStore();
    for (const { type, path, stored } of storedObjects) {
      const [group, version, kind = ""] = type.split("/");
      const isNamespaced = path.includes("namespaces");
      const object = {
        apiVersion: `${group}/${version}`,
        kind,
        metadata: { ...metadata, ...(isNamespaced && { namespace: "default" }) },
        ...stored,
      };
      const key = `/registry/${path.split("/").at(-1)}/${isNamespaced ? "default/" : ""}old`;
      await store.txn([], [{ type: "put", key: Buffer.from(key), value: encode(object) }]);
    }
    await using server = await startApiServer({
      store,
      kubernetesVersion: "1.34",
      featureGates: { MutatingAdmissionPolicy: true, ClusterTrustBundle: true },
    });
    for (const { type, path, stored, served = stored } of storedObjects) {
      const [group] = type.split("/");
      const url = `/apis/${group}/${path}/old`;
      const { body } = await server.call("GET", url);
      expect(body).toMatchObject({ apiVersion: `${group}/${path.split("/")[0]}`, ...served });
      expect((await server.call("DELETE", url)).code).toBe(200);
    }
  });
});

test("a start deletes automanaged APIServices of unserved versions, and warns once", async () => {
  const services = "/apis/apiregistration.k8s.io/v1/apiservices";
  const store = new MemoryStore();
  const lines: string[] = [];
  using _ = copyLog("kube-apiserver", (line) => lines.push(line));
  const onStart = { "kube-aggregator.kubernetes.io/automanaged": "onstart" };
  const group = "coordination.k8s.io";
  {
    await using before = await startApiServer({ store });
    for (const [version, labels] of Object.entries({ v1beta1: onStart, v1alpha2: onStart, v9: {} }))
      await before.call("POST", services, {
        apiVersion: "apiregistration.k8s.io/v1",
        kind: "APIService",
        metadata: { name: `${version}.${group}`, labels },
        spec: { group, version, groupPriorityMinimum: 16500, versionPriority: 9 },
      });
  }
  await using after = await startApiServer({ store });
  const { body } = await after.call("GET", services);
  const names = body.items.map((item: KubeObject) => item.metadata.name) as string[];
  expect(names.filter((name) => name.endsWith(group))).toEqual([`v1.${group}`, `v9.${group}`]);
  expect(names).toContain("v1.");
  expect(lines.filter((line) => line.includes("Deleted the APIServices"))).toEqual([
    expect.stringContaining(`v1beta1.${group}`),
  ]);
});

test.each([
  [600_000, 1],
  [3_600_000, 0],
  [0, 0],
])("--service-account-max-token-expiration of %d ms logs %d warnings", async (ms, count) => {
  const lines: string[] = [];
  using _log = copyLog("kube-apiserver", (line) => lines.push(line));
  await using _server = await startApiServer({ serviceAccountMaxTokenExpiration: ms });
  expect(lines.filter((line) => line.includes("max-token-expiration"))).toHaveLength(count);
});

test("a CRD that is stored as v1beta1 keeps its schema, subresources and columns", async () => {
  const store = new MemoryStore();
  const name = "gadgets.example.com";
  const openAPIV3Schema = { type: "object", properties: { size: { type: "string" } } };
  const column = { name: "Size", type: "string" };
  const version = { name: "v1", served: true, storage: true };
  const value = encoders.JSON({
    apiVersion: "apiextensions.k8s.io/v1beta1",
    kind: "CustomResourceDefinition",
    metadata: { ...metadata, name },
    spec: {
      group: "example.com",
      version: "v1",
      scope: "Cluster",
      names: { plural: "gadgets", singular: "gadget", kind: "Gadget", listKind: "GadgetList" },
      validation: { openAPIV3Schema },
      subresources: { status: {} },
      versions: [version],
      additionalPrinterColumns: [{ ...column, JSONPath: ".size" }],
      conversion: { strategy: "None" },
      preserveUnknownFields: false,
    },
    status: { conditions: null, acceptedNames: { plural: "", kind: "" }, storedVersions: ["v1"] },
  } as Stored);
  const key = Buffer.from(`/registry/apiextensions.k8s.io/customresourcedefinitions/${name}`);
  await store.txn([], [{ type: "put", key, value }]);
  await using server = await startApiServer({ store });
  const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${name}`;
  expect((await server.call("GET", path)).body.spec.versions).toEqual([
    {
      ...version,
      schema: { openAPIV3Schema },
      subresources: { status: {} },
      additionalPrinterColumns: [{ ...column, jsonPath: ".size" }],
    },
  ]);
  await eventually(async () => {
    const gadget = { apiVersion: "example.com/v1", kind: "Gadget", metadata: { name: "g" } };
    const { code } = await server.call("POST", "/apis/example.com/v1/gadgets", {
      ...gadget,
      size: 1,
    });
    expect(code).toBe(422);
  });
});

test.each(Object.entries(encoders))(
  "a PVC that was stored as %s before it had volumeMode and dataSourceRef can be updated",
  async (_, encode) => {
    const store = new MemoryStore();
    const value = encode({
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { ...metadata, namespace: "default" },
      spec: {
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage: "1Gi" } },
        dataSource: { apiGroup: null, kind: "PersistentVolumeClaim", name: "source" },
      },
    } as Stored);
    const key = Buffer.from("/registry/persistentvolumeclaims/default/old");
    await store.txn([], [{ type: "put", key, value }]);
    await using server = await startApiServer({ store });
    const path = "/api/v1/namespaces/default/persistentvolumeclaims/old";
    const patch = (body: object) =>
      server.call("PATCH", path, body, "application/merge-patch+json");
    expect((await patch({ spec: { volumeMode: "Block" } })).code).toBe(422);
    expect((await patch({ spec: { dataSource: { name: "other" } } })).code).toBe(422);
    expect((await patch({ metadata: { labels: { a: "b" } } })).body.spec).toMatchObject({
      volumeMode: "Filesystem",
      dataSourceRef: { name: "source" },
    });
  },
);

test.each([
  ["10.96.0.0/16", "10.96.0.0/16,fd96::/112", "10.96.0.0/16,fd96::/112"],
  ["10.96.0.0/16", "fd96::/112,10.96.0.0/16", "10.96.0.0/16"],
  ["10.96.0.0/16,fd96::/112", "10.96.0.0/16", "10.96.0.0/16,fd96::/112"],
])("the default ServiceCIDR of %s becomes, with the range %s, %s", async (before, range, after) => {
  const store = new MemoryStore();
  await (await startApiServer({ store, serviceCidr: before }))[Symbol.asyncDispose]();
  await using server = await startApiServer({ store, serviceCidr: range });
  const { body } = await server.call("GET", "/apis/networking.k8s.io/v1/servicecidrs/kubernetes");
  expect(body.spec.cidrs.join()).toBe(after);
});

test("a Service that is stored without an IPAddress or defaults gets its address, and can be updated", async () => {
  const store = new MemoryStore();
  await using server = await startApiServer({ store, serviceCidr: "10.96.0.0/16" });
  const service = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { ...metadata, namespace: "default" },
    spec: { clusterIP: "10.96.0.11", ports: [{ port: 81 }] },
  };
  const key = Buffer.from("/registry/services/specs/default/old");
  await store.txn([], [{ type: "put", key, value: encoders.JSON(service) }]);
  await eventually(async () => {
    const { body } = await server.call("GET", "/apis/networking.k8s.io/v1/ipaddresses/10.96.0.11");
    expect(body.spec?.parentRef).toMatchObject({ name: "old" });
  });
  const { body } = await server.call("PUT", "/api/v1/namespaces/default/services/old", service);
  expect(body.spec).toMatchObject({ clusterIPs: ["10.96.0.11"], ipFamilies: ["IPv4"] });
});

test("the APIServices of CRDs are not deleted while a CRD cannot be read", async () => {
  const store = new MemoryStore();
  const key = Buffer.from("/registry/apiextensions.k8s.io/customresourcedefinitions/a.example.com");
  await store.txn([], [{ type: "put", key, value: Buffer.from("damaged") }]);
  await using server = await startApiServer({ store });
  const services = "/apis/apiregistration.k8s.io/v1/apiservices";
  await server.call("POST", services, {
    apiVersion: "apiregistration.k8s.io/v1",
    kind: "APIService",
    metadata: {
      name: "v1.example.com",
      labels: { "kube-aggregator.kubernetes.io/automanaged": "true" },
    },
    spec: { group: "example.com", version: "v1", groupPriorityMinimum: 1000, versionPriority: 100 },
  });
  const get = () => server.call("GET", `${services}/v1.example.com`);
  await eventually(async () => expect((await get()).body.status?.conditions).toHaveLength(1));
  expect((await get()).code).toBe(200);
  await store.txn([], [{ type: "delete", key }]);
  await eventually(async () => expect((await get()).code).toBe(404));
});

test("a CRD that is stored as v1beta1 with only spec.version is served without pruning", async () => {
  const store = new MemoryStore();
  const name = "gadgets.example.com";
  const names = { plural: "gadgets", singular: "gadget", kind: "Gadget", listKind: "GadgetList" };
  const value = encoders.JSON({
    apiVersion: "apiextensions.k8s.io/v1beta1",
    kind: "CustomResourceDefinition",
    metadata: { ...metadata, name },
    spec: { group: "example.com", version: "v1", scope: "Cluster", names },
  } as Stored);
  const key = Buffer.from(`/registry/apiextensions.k8s.io/customresourcedefinitions/${name}`);
  await store.txn([], [{ type: "put", key, value }]);
  await using server = await startApiServer({ store });
  const gadget = { apiVersion: "example.com/v1", kind: "Gadget", metadata: { name: "g" }, size: 1 };
  await eventually(async () =>
    expect((await server.call("POST", "/apis/example.com/v1/gadgets", gadget)).body).toMatchObject(
      gadget,
    ),
  );
});
