// Garbage collection and namespace deletion with custom resources.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { ControllerManager } from "../../controllers/mod.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";

let s: TestApiServer;
let manager: ControllerManager;

beforeAll(async () => {
  s = await startApiServer();
  await s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: "fleets.example.com" },
    spec: {
      group: "example.com",
      scope: "Namespaced",
      names: { plural: "fleets", kind: "Fleet" },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: "object" } },
        },
      ],
    },
  });
  await untilCode(`${at("default")}/fleets`, 200);
  const transport = s.api.transport({
    name: "system:kube-controller-manager",
    groups: ["system:masters"],
  });
  const controllers = ["garbage-collector-controller", "namespace-controller"];
  manager = new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport,
    controllers,
    mayEmptyNamespaceEarly: () => true,
    rootCaPem: s.ca,
    clusterCidr: "10.244.0.0/16",
  });
  await manager.start();
});
afterAll(async () => {
  await manager?.stop();
  await s?.[Symbol.asyncDispose]();
});

const at = (namespace: string) => `/apis/example.com/v1/namespaces/${namespace}`;
const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";

async function untilCode(path: string, code: number): Promise<void> {
  await eventually(async () => expect((await s.call("GET", path)).code).toBe(code));
}

/** Creates an object with an optional owner. Returns an owner reference to it. */
async function make(path: string, name: string, owner?: object) {
  const { body } = await s.call("POST", path, {
    metadata: { name, ...(owner ? { ownerReferences: [owner] } : {}) },
  });
  return { apiVersion: body.apiVersion, kind: body.kind, name, uid: body.metadata.uid };
}

test("deletion cascades to and from custom resources", async () => {
  const fleet = await make(`${at("default")}/fleets`, "a");
  const map = await make(CONFIG_MAPS, "of-fleet", fleet);
  await make(`${at("default")}/fleets`, "of-map", map);
  await s.call("DELETE", `${at("default")}/fleets/a`);
  await untilCode(`${CONFIG_MAPS}/of-fleet`, 404);
  await untilCode(`${at("default")}/fleets/of-map`, 404);
});

test("deleting a namespace deletes its custom resources", async () => {
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "harbour" } });
  await make(`${at("harbour")}/fleets`, "b");
  await s.call("DELETE", "/api/v1/namespaces/harbour");
  await untilCode("/api/v1/namespaces/harbour", 404);
  expect((await s.call("GET", "/apis/example.com/v1/fleets")).body.items).toEqual([]);
});
