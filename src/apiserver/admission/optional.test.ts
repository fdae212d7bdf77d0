import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { apiServerOptions } from "../model/settings.ts";
import { admissionPlugins } from "./mod.ts";

const NAMESPACE = "/api/v1/namespaces/default";
const KEY = "scheduler.alpha.kubernetes.io";
const annotations = {
  [`${KEY}/node-selector`]: "pool=a",
  [`${KEY}/defaultTolerations`]: JSON.stringify([{ key: "a", operator: "Exists" }]),
  [`${KEY}/tolerationsWhitelist`]: JSON.stringify([
    { key: "a", operator: "Exists" },
    { key: "acme.io/gpu", operator: "Exists" },
  ]),
};
let s: TestApiServer;

beforeAll(async () => {
  const off = new Set(["AlwaysDeny", "NamespaceAutoProvision"]);
  s = await startApiServer({
    enabledAdmission: admissionPlugins.filter((name) => !off.has(name)),
    disabledAdmission: ["DefaultTolerationSeconds", "ServiceAccount"],
    tokens: [{ token: "jane", user: "jane" }],
  });
  await s.call(
    "PATCH",
    "/api/v1/namespaces/default",
    { metadata: { annotations } },
    "application/merge-patch+json",
  );
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

const make = async (plural: string, object: object, path = NAMESPACE) => {
  const { code, body } = await s.call("POST", `${path}/${plural}`, object);
  return code === 201 ? body : body.message;
};
let created = 0;
const pod = (spec: object = {}) =>
  make("pods", {
    metadata: { name: `p${created++}` },
    spec: { containers: [{ name: "c", image: "c:1" }], ...spec },
  });

test("pods get their namespace's defaults, and always pull images", async () => {
  const requests = { "acme.io/gpu": "1" };
  const found = await pod({
    containers: [{ name: "c", image: "c:1", resources: { requests, limits: requests } }],
  });
  expect(found.spec.containers[0].imagePullPolicy).toBe("Always");
  expect(found.spec.nodeSelector).toEqual({ pool: "a" });
  expect(found.spec.tolerations.map((t: { key: string }) => t.key)).toEqual(["a", "acme.io/gpu"]);
  expect(await pod({ nodeSelector: { pool: "b" } })).toContain(
    "conflicts with its namespace node label selector",
  );
  expect(await pod({ tolerations: [{ key: "b", operator: "Exists" }] })).toContain(
    "conflict with its namespace whitelist",
  );
  const requiredDuringSchedulingIgnoredDuringExecution = [
    { labelSelector: {}, topologyKey: "zone" },
  ];
  expect(
    await pod({
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution } },
    }),
  ).toContain("TopologyKey zone");
});

test("a Service cannot set externalIPs", async () => {
  const service = {
    metadata: { name: "s" },
    spec: { ports: [{ port: 80 }], externalIPs: ["192.0.2.9"] },
  };
  expect(await make("services", service)).toContain(
    "Use of external IPs is denied by admission control",
  );
});

test("a PVC gets the default class and a finalizer, and expands only if its class allows", async () => {
  const classes = "/apis/storage.k8s.io/v1";
  const isDefault = { "storageclass.kubernetes.io/is-default-class": "true" };
  await make(
    "storageclasses",
    { metadata: { name: "main", annotations: isDefault }, provisioner: "a.com/b" },
    classes,
  );
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const claim = await make("persistentvolumeclaims", { metadata: { name: "c" }, spec });
  expect([claim.spec.storageClassName, claim.metadata.finalizers]).toEqual([
    "main",
    ["kubernetes.io/pvc-protection"],
  ]);
  const grow = async () => {
    const patch = { spec: { resources: { requests: { storage: "2Gi" } } } };
    return (
      await s.call(
        "PATCH",
        `${NAMESPACE}/persistentvolumeclaims/c`,
        patch,
        "application/merge-patch+json",
      )
    ).body;
  };
  const bound = { status: { phase: "Bound" } };
  await s.call(
    "PATCH",
    `${NAMESPACE}/persistentvolumeclaims/c/status`,
    bound,
    "application/merge-patch+json",
  );
  expect((await grow()).message).toContain(
    "the storageclass that provisions the pvc must support resize",
  );
  await s.call(
    "PATCH",
    `${classes}/storageclasses/main`,
    { allowVolumeExpansion: true },
    "application/merge-patch+json",
  );
  expect((await grow()).spec.resources.requests.storage).toBe("2Gi");
});

test("blockOwnerDeletion needs permission to update the owner's finalizers", async () => {
  const rules = [{ apiGroups: [""], resources: ["configmaps"], verbs: ["create"] }];
  const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
  await make("roles", { metadata: { name: "r" }, rules }, rbac);
  const subjects = [{ kind: "User", name: "jane" }];
  await make(
    "rolebindings",
    {
      metadata: { name: "r" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "r" },
      subjects,
    },
    rbac,
  );
  const owner = await make("configmaps", { metadata: { name: "owner" } });
  const create = async (name: string, blockOwnerDeletion: boolean) => {
    const ownerReferences = [
      {
        apiVersion: "v1",
        kind: "ConfigMap",
        name: "owner",
        uid: owner.metadata.uid,
        blockOwnerDeletion,
      },
    ];
    const response = await fetch(`${s.server}${NAMESPACE}/configmaps`, {
      method: "POST",
      headers: { authorization: "Bearer jane", "content-type": "application/json" },
      body: JSON.stringify({ metadata: { name, ownerReferences } }),
      tls: { ca: s.ca },
    });
    return response.status;
  };
  expect([await create("a", false), await create("b", true)]).toEqual([201, 403]);
});

test("--default-unreachable-toleration-seconds may be negative, which evicts at once", () => {
  expect(apiServerOptions.unreachableToleration.parse("-5")).toBe(-5);
});
