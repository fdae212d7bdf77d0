// What the Kubernetes version of an API server changes for its clients.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { encodeProtobuf } from "../api/codec/protobuf.ts";
import { kindNamed } from "../api/kinds/mod.ts";
import { type KubernetesVersion, kubernetesVersions, releaseOf } from "../api/version.ts";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";

const servers = new Map<KubernetesVersion, TestApiServer>();
beforeAll(async () => {
  for (const kubernetesVersion of kubernetesVersions)
    servers.set(
      kubernetesVersion,
      await startApiServer({ kubernetesVersion, disabledAdmission: ["ServiceAccount"] }),
    );
});
afterAll(async () => {
  for (const s of servers.values()) await s[Symbol.asyncDispose]();
});

/** The versions in which `holds` is true. */
async function where(holds: (s: TestApiServer) => Promise<boolean>): Promise<string[]> {
  const results = await Promise.all([...servers.values()].map(holds));
  return kubernetesVersions.filter((_, i) => results[i]);
}
const from = (first: KubernetesVersion) =>
  kubernetesVersions.slice(kubernetesVersions.indexOf(first));

test("servers of several versions in one process each report their own", async () => {
  for (const [version, s] of servers) {
    const { gitVersion, major, minor } = (await s.call("GET", "/version")).body;
    expect([gitVersion, `${major}.${minor}`]).toEqual([`${releaseOf(version)}+kubun`, version]);
  }
});

test.each([
  ["admissionregistration.k8s.io/v1", "mutatingadmissionpolicies", from("1.36")],
  ["admissionregistration.k8s.io/v1beta1", "mutatingadmissionpolicies", []],
  ["certificates.k8s.io/v1", "clustertrustbundles", from("1.37")],
  ["certificates.k8s.io/v1", "podcertificaterequests", from("1.37")],
  ["resource.k8s.io/v1", "devicetaintrules", from("1.37")],
  ["resource.k8s.io/v1", "resourceclaims", from("1.34")],
  ["resource.k8s.io/v1beta2", "resourceclaims", []],
  ["storage.k8s.io/v1", "volumeattributesclasses", from("1.34")],
  ["storagemigration.k8s.io/v1", "storageversionmigrations", from("1.37")],
  ["storagemigration.k8s.io/v1beta1", "storageversionmigrations", []],
])("%s %s is served and in discovery in %p", async (api, resource, expected) => {
  expect(
    await where(async (s) => (await s.call("GET", `/apis/${api}/${resource}`)).code === 200),
  ).toEqual([...expected]);
  expect(
    await where(async (s) =>
      JSON.stringify((await s.call("GET", `/apis/${api}`)).body).includes(`"${resource}"`),
    ),
  ).toEqual([...expected]);
});

describe("a field", () => {
  const PODS = "/api/v1/namespaces/default/pods";
  // Added in 1.37, behind a gate that is off.
  const volumeMounts = [{ name: "v", mountPath: "/v", bindMountOptions: ["noexec"] }];
  const spec = {
    containers: [{ name: "a", image: "a", volumeMounts }],
    volumes: [{ name: "v", emptyDir: {} }],
  };
  const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: "a" }, spec };

  test("is unknown before the version that added it", async () => {
    const create = (s: TestApiServer) =>
      s.call("POST", `${PODS}?dryRun=All&fieldValidation=Strict`, pod);
    expect(await where(async (s) => (await create(s)).code === 201)).toEqual(from("1.37"));
    expect((await create(servers.get("1.36")!)).body.message).toEndWith(
      'unknown field "spec.containers[0].volumeMounts[0].bindMountOptions"',
    );
  });

  test("is dropped while its gate is off", async () => {
    const { body } = await servers.get("1.37")!.call("POST", `${PODS}?dryRun=All`, pod);
    expect(body.spec.containers[0].volumeMounts).toEqual([{ name: "v", mountPath: "/v" }]);
  });

  test("of a feature that kubun lacks gets a warning", async () => {
    await using s = await startApiServer({
      kubernetesVersion: "1.38",
      featureGates: { VolumeBindMountOptions: true },
      disabledAdmission: ["ServiceAccount"],
    });
    const { code, headers } = await s.call("POST", `${PODS}?dryRun=All`, pod);
    expect([code, headers.get("warning")]).toEqual([
      201,
      expect.stringContaining("kubun does not implement VolumeBindMountOptions"),
    ]);
  });

  test("for a node's preemption policy is validated", async () => {
    const causes = async (...disableResizePreemption: string[]) => {
      const node = {
        metadata: { name: "n" },
        spec: { podPreemptionPolicy: { disableResizePreemption } },
      };
      const { body, headers } = await servers
        .get("1.38")!
        .call("POST", "/api/v1/nodes?dryRun=All", node);
      expect(headers.get("warning")).toBeNull();
      return body.details?.causes.map(
        ({ reason, field }: { reason: string; field: string }) => `${reason} ${field}`,
      );
    };
    const field = "spec.podPreemptionPolicy.disableResizePreemption";
    const owners = Array.from({ length: 20 }, (_, i) => `example.com/o${i}`);
    expect(await causes(...owners)).toBeUndefined();
    expect(await causes(...owners, "more")).toEqual([`FieldValueTooMany ${field}`]);
    expect(await causes("a", "not a key", "a")).toEqual([
      `FieldValueInvalid ${field}[1]`,
      `FieldValueDuplicate ${field}[2]`,
    ]);
  });

  const probed = (name: string, httpGet: object) => ({
    metadata: { name },
    spec: {
      containers: [
        { name: "a", image: "a", readinessProbe: { httpGet: { port: 80, ...httpGet } } },
      ],
    },
  });

  test("for the protocol of a probe is validated", async () => {
    const causes = async (httpGet: object) =>
      (
        await servers.get("1.38")!.call("POST", `${PODS}?dryRun=All`, probed("a", httpGet))
      ).body.details?.causes.map(({ field }: { field: string }) => field.split(".").at(-1));
    expect(await causes({ protocol: "HTTP2" })).toBeUndefined();
    expect(await causes({ protocol: "HTTP3" })).toEqual(["protocol"]);
    expect(await causes({ protocol: "HTTP2", scheme: "HTTPS" })).toEqual(["protocol"]);
    expect(await causes({ protocol: "HTTP2", host: "example.test" })).toEqual(["host"]);
  });

  test("for the protocol of a probe has a default, which changes no pod from before the upgrade", async () => {
    const options = { store: new MemoryStore(), disabledAdmission: ["ServiceAccount"] };
    {
      await using before = await startApiServer({ ...options, kubernetesVersion: "1.37" });
      await before.call("POST", PODS, probed("old", {}));
    }
    await using s = await startApiServer({ ...options, kubernetesVersion: "1.38" });
    await s.call("POST", PODS, probed("new", {}));
    for (const [name, stored] of Object.entries({ old: undefined, new: "HTTP1" }))
      for (const protocol of [null, "HTTP1"]) {
        const { body } = await s.call(
          "PATCH",
          `${PODS}/${name}`,
          probed(name, { protocol }),
          "application/strategic-merge-patch+json",
        );
        expect([
          body.metadata.generation,
          body.spec.containers[0].readinessProbe.httpGet.protocol,
        ]).toEqual([1, stored]);
      }
  });

  test("for the mode or owner of a volume is validated", async () => {
    const volumes = [
      { name: "v", emptyDir: { mode: 0o2777 } },
      {
        name: "w",
        secret: {
          secretName: "s",
          defaultUser: -1,
          items: [{ key: "k", path: "p", user: 2 ** 31 }],
        },
      },
      {
        name: "x",
        projected: { defaultUser: 0, sources: [{ serviceAccountToken: { path: "t", user: -1 } }] },
      },
    ];
    const { body } = await servers.get("1.38")!.call("POST", `${PODS}?dryRun=All`, {
      ...pod,
      spec: { containers: [{ name: "a", image: "a" }], volumes, serviceAccountName: "a" },
    });
    expect(body.details.causes.map(({ field }: { field: string }) => field)).toEqual([
      "spec.volumes[0].emptyDir.mode",
      "spec.volumes[1].secret.defaultUser",
      "spec.volumes[1].secret.items[0].user",
      "spec.volumes[2].projected.sources[0].serviceAccountToken.user",
    ]);
  });

  test("cannot be applied before that version", async () => {
    const apply = (s: TestApiServer) =>
      s.call("PATCH", `${PODS}/a?dryRun=All&fieldManager=me`, pod, "application/apply-patch+yaml");
    expect(await where(async (s) => (await apply(s)).code === 201)).toEqual(from("1.37"));
    expect((await apply(servers.get("1.35")!)).body.message).toContain(
      "bindMountOptions: field not declared in schema",
    );
  });

  test("of a newer client is skipped without a warning in protobuf", async () => {
    const { server, ca, admin } = servers.get("1.35")!;
    const response = await fetch(`${server}${PODS}?dryRun=All&fieldValidation=Strict`, {
      method: "POST",
      headers: { "content-type": "application/vnd.kubernetes.protobuf" },
      body: encodeProtobuf(kindNamed("v1/Pod").schema, pod),
      tls: { ca, cert: admin.cert, key: admin.key },
    });
    expect([response.status, response.headers.get("warning")]).toEqual([201, null]);
    expect(await response.text()).not.toContain("noexec");
  });

  test("is in the OpenAPI document of the versions that have it", async () => {
    const has = (text: string) =>
      where(async (s) =>
        JSON.stringify((await s.call("GET", "/openapi/v3/apis/apps/v1")).body).includes(text),
      );
    expect(await has('"bindMountOptions"')).toEqual(from("1.37"));
    expect(await has('"workloadRef"')).toEqual(["1.35"]);
    expect(await has('["OnDelete","Recreate","RollingUpdate"]')).toEqual(from("1.37"));
  });
});

test("an object that was stored in a beta version is served in the stable one after an upgrade", async () => {
  const store = new MemoryStore();
  const path = (version: string) =>
    `/apis/admissionregistration.k8s.io/${version}/mutatingadmissionpolicybindings`;
  const options = { store, featureGates: { MutatingAdmissionPolicy: true } };
  {
    await using s = await startApiServer(options);
    expect(
      (
        await s.call("POST", path("v1beta1"), {
          metadata: { name: "old" },
          spec: { policyName: "p" },
        })
      ).code,
    ).toBe(201);
  }
  await using s = await startApiServer({ ...options, kubernetesVersion: "1.37" });
  expect(
    (await s.call("POST", path("v1"), { metadata: { name: "new" }, spec: { policyName: "p" } }))
      .code,
  ).toBe(201);
  for (const version of ["v1", "v1beta1"])
    for (const name of ["old", "new"]) {
      const labelled = { metadata: { labels: { version } } };
      const { body } = await s.call(
        "PATCH",
        `${path(version)}/${name}`,
        labelled,
        "application/merge-patch+json",
      );
      expect(body).toMatchObject({
        apiVersion: `admissionregistration.k8s.io/${version}`,
        ...labelled,
      });
    }
});

test("bootstrap roles follow the version", async () => {
  const role = async (s: TestApiServer, name: string) =>
    s.call("GET", `/apis/rbac.authorization.k8s.io/v1/clusterroles/${name}`);
  const mentions = (name: string, text: string) =>
    where(async (s) => JSON.stringify((await role(s, name)).body).includes(text));
  expect(await mentions("system:monitoring", "/statusz")).toEqual(from("1.36"));
  expect(await mentions("system:node", "podcertificaterequests")).toEqual(from("1.37"));
  expect(await mentions("system:controller:expand-controller", '"services"')).toEqual([
    "1.33",
    "1.34",
    "1.35",
  ]);
  expect(
    await where(
      async (s) =>
        (await role(s, "system:controller:device-taint-eviction-controller")).code === 200,
    ),
  ).toEqual(from("1.36"));
});

test("tables follow the version", async () => {
  const shows = (path: string, text: string) =>
    where(async ({ server, ca, admin }) => {
      const headers = { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" };
      return (
        await (
          await fetch(server + path, { headers, tls: { ca, cert: admin.cert, key: admin.key } })
        ).text()
      ).includes(text);
    });
  const [NODES, INGRESS, STORAGE] = [
    "/api/v1/nodes",
    "/apis/networking.k8s.io/v1/ingressclasses",
    "/apis/storage.k8s.io/v1/storageclasses",
  ];
  const asDefault = (name: string, kind: string) => ({
    name,
    annotations: { [`${kind}.kubernetes.io/is-default-class`]: "true" },
  });
  for (const s of servers.values()) {
    await s.call("POST", NODES, {
      metadata: { name: "a" },
      status: { nodeInfo: { kernelVersion: "6.1", architecture: "arm64" } },
    });
    await s.call("POST", INGRESS, {
      metadata: asDefault("a", "ingressclass"),
      spec: { controller: "example.com/a" },
    });
    // The newer one counts, and so does the first by name if both have the same age.
    for (const name of ["b", "a"])
      await s.call("POST", STORAGE, {
        metadata: asDefault(name, "storageclass"),
        provisioner: "example.com/a",
      });
  }
  expect(await shows(NODES, "6.1 (arm64)")).toEqual(from("1.36"));
  expect(await shows(INGRESS, "a (default)")).toEqual(from("1.36"));
  expect(await shows(STORAGE, "a (default)")).toEqual(from("1.33"));
  expect(await shows(STORAGE, "b (default)")).toEqual(["1.33", "1.34", "1.35", "1.36"]);
  expect(await shows("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", '"Scope"')).toEqual(
    from("1.37"),
  );
});

test("the limit of an init container must not exceed its pod's from 1.38", async () => {
  const resources = (cpu: string) => ({ limits: { cpu }, requests: { cpu: "100m" } });
  const initContainers = [{ name: "i", image: "i", resources: resources("2") }];
  const pod = {
    metadata: { name: "a" },
    spec: { resources: resources("1"), initContainers, containers: [{ name: "a", image: "a" }] },
  };
  const refuses = async (s: TestApiServer) =>
    (await s.call("POST", "/api/v1/namespaces/default/pods?dryRun=All", pod)).body.details
      ?.causes[0].field === "spec.initContainers[0].resources.limits[cpu]";
  expect(await where(refuses)).toEqual(from("1.38"));
});

test("a ClusterTrustBundle has a generation from 1.38", async () => {
  const create = (s: TestApiServer) =>
    s.call("POST", "/apis/certificates.k8s.io/v1/clustertrustbundles?dryRun=All", {
      metadata: { name: "a" },
      spec: { trustBundle: s.ca },
    });
  expect(await where(async (s) => (await create(s)).body.metadata.generation === 1)).toEqual(
    from("1.38"),
  );
});

test("a ResourceSlice cannot skip only NodePrepareResources", async () => {
  const spec = {
    driver: "a.example.com",
    allNodes: true,
    pool: { name: "p", generation: 1, resourceSliceCount: 1 },
  };
  const create = (...skipNodeOperations: string[]) =>
    servers.get("1.38")!.call("POST", "/apis/resource.k8s.io/v1/resourceslices?dryRun=All", {
      metadata: { name: "a" },
      spec: { ...spec, skipNodeOperations },
    });
  expect((await create("NodePrepareResources")).body.message).toContain(
    "unless NodeUnprepareResources is also skipped",
  );
  expect((await create("*", "*")).body.message).toContain("Duplicate value");
  const { code, headers } = await create("NodePrepareResources", "NodeUnprepareResources");
  expect([code, headers.get("warning")]).toEqual([201, null]);
});
