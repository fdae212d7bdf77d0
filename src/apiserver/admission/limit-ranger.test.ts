import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

/** A namespace with one LimitRange. */
async function limited(name: string, ...limits: object[]) {
  await s.call("POST", "/api/v1/namespaces", { metadata: { name } });
  const { code } = await s.call("POST", `/api/v1/namespaces/${name}/limitranges`, {
    metadata: { name: "range" },
    spec: { limits },
  });
  expect(code).toBe(201);
  const create = (resource: string, spec: object, object = "o") =>
    s.call("POST", `/api/v1/namespaces/${name}/${resource}`, { metadata: { name: object }, spec });
  return {
    pod: (containers: object[], more: object = {}) =>
      create("pods", {
        containers: containers.map((c, i) => ({ name: `c${i}`, image: "i", ...c })),
        ...more,
      }),
    claim: (storage: string) =>
      create("persistentvolumeclaims", {
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage } },
      }),
  };
}

test("a container gets default resources, which an annotation records", async () => {
  const range = {
    type: "Container",
    default: { cpu: "500m", memory: "1Gi" },
    defaultRequest: { cpu: "100m" },
  };
  const { pod } = await limited("defaults", range);
  const { body } = await pod(
    [{}, { resources: { requests: { cpu: "200m" }, limits: { memory: "2Gi" } } }],
    {
      initContainers: [{ name: "before", image: "i" }],
    },
  );
  const all = { requests: { cpu: "100m", memory: "1Gi" }, limits: { cpu: "500m", memory: "1Gi" } };
  expect(body.spec.containers.map((c: { resources: object }) => c.resources)).toEqual([
    all,
    { requests: { cpu: "200m", memory: "2Gi" }, limits: { cpu: "500m", memory: "2Gi" } },
  ]);
  expect(body.spec.initContainers[0].resources).toEqual(all);
  expect(body.metadata.annotations["kubernetes.io/limit-ranger"]).toBe(
    "LimitRanger plugin set: cpu, memory request for container c0; cpu, memory limit for container c0; cpu limit for container c1; " +
      "cpu, memory request for init container before; cpu, memory limit for init container before",
  );
});

test("a container outside the range is rejected with all of upstream's errors", async () => {
  const { pod } = await limited("bounds", {
    type: "Container",
    min: { cpu: "100m" },
    max: { cpu: "1", memory: "1Gi" },
    maxLimitRequestRatio: { cpu: "2" },
  });
  const resources = (cpu: string, limit: string, memory = "1Gi") => ({
    resources: { requests: { cpu }, limits: { cpu: limit, memory } },
  });
  expect((await pod([resources("500m", "1")])).code).toBe(201);
  const { code, body } = await pod([resources("50m", "2")]);
  expect([code, body.reason]).toEqual([403, "Forbidden"]);
  expect(body.message).toBe(
    'pods "o" is forbidden: [minimum cpu usage per Container is 100m, but request is 50m, ' +
      "maximum cpu usage per Container is 1, but limit is 2, " +
      "cpu max limit to request ratio per Container is 2, but provided ratio is 40.000000]",
  );
  expect((await pod([resources("500m", "1", "1025Mi")])).body.message).toBe(
    'pods "o" is forbidden: maximum memory usage per Container is 1Gi, but limit is 1025Mi',
  );
});

test("pod limits apply to the containers' sum, or to pod-level resources", async () => {
  const { pod } = await limited("pods", { type: "Pod", max: { cpu: "1" } });
  const half = { resources: { requests: { cpu: "600m" }, limits: { cpu: "600m" } } };
  expect((await pod([half, half])).body.message).toBe(
    'pods "o" is forbidden: maximum cpu usage per Pod is 1, but limit is 1200m',
  );
  expect((await pod([{}])).body.message).toBe(
    'pods "o" is forbidden: maximum cpu usage per Pod is 1.  No limit is specified',
  );
  expect((await pod([{}], { resources: { limits: { cpu: "1" } } })).code).toBe(201);
});

test("a PVC's storage request must be within the range", async () => {
  const { claim } = await limited("claims", {
    type: "PersistentVolumeClaim",
    min: { storage: "1Gi" },
    max: { storage: "5Gi" },
  });
  const messageFor = async (storage: string) => (await claim(storage)).body.message;
  expect(await messageFor("512Mi")).toContain(
    "minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 512Mi",
  );
  expect(await messageFor("6Gi")).toContain(
    "maximum storage usage per PersistentVolumeClaim is 5Gi, but request is 6Gi",
  );
  expect((await claim("5Gi")).code).toBe(201);
});
