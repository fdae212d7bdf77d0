// Which objects the garbage collector deletes, and which it must keep.
import { afterEach, describe, expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { ignoreNotFound, notFound } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import {
  type Collection,
  collection,
  configMaps,
  coreEvents,
  namespaces,
  nodes,
  secrets,
} from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import { Graph, noEffects } from "./graph.ts";
import { identityOf } from "./identity.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

const clusterRoles = collection(
  "rbac.authorization.k8s.io",
  "v1",
  "clusterroles",
  "ClusterRole",
  "Cluster",
);
const widgets = collection("example.com", "v1", "widgets", "Widget");
const kinds: Record<string, Collection> = {
  cm: configMaps,
  secret: secrets,
  role: clusterRoles,
  widget: widgets,
  node: nodes,
};

async function start(api = new MemoryApi()) {
  for (const of of [configMaps, secrets, clusterRoles, namespaces, nodes, widgets])
    api.resources.push(of);
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["garbage-collector-controller"],
  });
  running.push(manager);
  await manager.start();
  return api;
}

/** "cm g/owner" is the ConfigMap `owner` in the namespace `g`, "role r" the ClusterRole `r`. */
function parse(text: string) {
  const [kind = "", path = ""] = text.split(" ");
  const at = path.indexOf("/");
  return {
    of: kinds[kind]!,
    namespace: at < 0 ? undefined : path.slice(0, at),
    name: path.slice(at + 1),
  };
}
const targetOf = (text: string) => {
  const { of, namespace, name } = parse(text);
  return {
    group: of.group,
    version: of.version,
    resource: of.resource,
    ...(namespace ? { namespace } : {}),
    name,
  };
};

async function find(api: MemoryApi, text: string): Promise<KubeObject | undefined> {
  return api.get<KubeObject>(targetOf(text)).catch(ignoreNotFound);
}

type Owner = string | ((api: MemoryApi) => Promise<metaV1.OwnerReference>);

/** Builds a reference to an existing object, with some fields changed. */
const alteredReference =
  (text: string, changes: Partial<metaV1.OwnerReference>): Owner =>
  async (api) => ({ ...(await referenceTo(api, text)), ...changes });
const missingOwner = (text: string, version?: string): Owner => {
  const { of, name } = parse(text);
  return async () => ({
    apiVersion: version ?? apiVersion(of),
    kind: of.kind,
    name,
    uid: `never-${name}`,
  });
};

async function referenceTo(api: MemoryApi, text: string): Promise<metaV1.OwnerReference> {
  const { of, name } = parse(text);
  const found = await find(api, text);
  return { apiVersion: apiVersion(of), kind: of.kind, name, uid: found!.metadata.uid! };
}

async function make(api: MemoryApi, text: string, owners: Owner[] = []) {
  const { name, ...target } = targetOf(text);
  const ownerReferences = await Promise.all(
    owners.map((o) => (typeof o === "string" ? referenceTo(api, o) : o(api))),
  );
  await api.create(target, { metadata: { name, ownerReferences } });
}

/**
 * Waits until the collector is idle, by twice creating an object with a missing owner and waiting
 * for its deletion.
 */
async function settle(api: MemoryApi) {
  for (const round of ["1", "2"]) {
    await make(api, `cm settle/ghost${round}`, [missingOwner(`cm settle/none${round}`)]);
    await until("the end of garbage", async () => !(await find(api, `cm settle/ghost${round}`)));
    await api.idle();
  }
}

interface Case {
  name: string;
  /** Objects with their owners, made in this order. */
  objects: [string, Owner[]?][];
  deleted?: string[];
  kept: string[];
  gone: string[];
  /** The number of owner references that each object has at the end. */
  owners?: Record<string, number>;
}

const cases: Case[] = [
  {
    name: "an invalid reference from another namespace does not affect the owner's real dependents",
    objects: [
      ["cm g/owner"],
      ["cm g/x"],
      ["secret g/good", ["cm g/owner", "cm g/x"]],
      ["cm g2/w"],
      ["secret g2/bad", ["cm g/owner", "cm g2/w"]],
    ],
    deleted: ["cm g2/w", "cm g/x"],
    kept: ["secret g/good", "cm g/owner"],
    gone: ["secret g2/bad"],
    owners: { "secret g/good": 1 },
  },
  {
    name: "a dependent whose only owner is in another namespace is deleted",
    objects: [["cm g/owner"], ["cm g2/bad", ["cm g/owner"]]],
    kept: ["cm g/owner"],
    gone: ["cm g2/bad"],
  },
  {
    name: "a reference with the right UID but the wrong name or kind is dangling",
    objects: [
      ["cm g/owner"],
      ["cm g/right", ["cm g/owner"]],
      ["cm g/name", [alteredReference("cm g/owner", { name: "other" })]],
      ["cm g/kind", [alteredReference("cm g/owner", { kind: "Secret" })]],
    ],
    kept: ["cm g/owner", "cm g/right"],
    gone: ["cm g/name", "cm g/kind"],
  },
  {
    name: "a cluster-scoped object whose owner can only be in a namespace is never collected",
    objects: [
      ["cm g/owner"],
      ["role unknown", [missingOwner("cm g/none")]],
      ["role known", ["cm g/owner"]],
      ["role both", ["cm g/owner", missingOwner("role none")]],
    ],
    deleted: ["cm g/owner"],
    kept: ["role unknown", "role known", "role both"],
    gone: ["cm g/owner"],
  },
  {
    name: "an owner whose version is not served is not treated as absent",
    objects: [
      ["cm g/old", [missingOwner("widget g/w", "example.com/v1beta1")]],
      ["cm g/foreign", [missingOwner("widget g/w", "nobody.example.com/v1")]],
      ["cm g/odd", [missingOwner("widget g/w", "a/b/c")]],
      ["cm g/served", [missingOwner("widget g/w")]],
      [
        "cm g/mixed",
        [missingOwner("widget g/w", "example.com/v1beta1"), missingOwner("cm g/none")],
      ],
    ],
    kept: ["cm g/old", "cm g/foreign", "cm g/odd", "cm g/mixed"],
    gone: ["cm g/served"],
  },
  {
    name: "a cluster-scoped owner is valid in all namespaces",
    objects: [["node n"], ["role r", ["node n"]], ["cm g/a", ["node n"]], ["cm g2/b", ["node n"]]],
    kept: ["role r", "cm g/a", "cm g2/b"],
    gone: [],
  },
  {
    name: "deleting a cluster-scoped owner deletes its dependents in all namespaces",
    objects: [["node n"], ["role r", ["node n"]], ["cm g/a", ["node n"]], ["cm g2/b", ["node n"]]],
    deleted: ["node n"],
    kept: [],
    gone: ["role r", "cm g/a", "cm g2/b"],
  },
  {
    name: "all dependents of a nonexistent cluster-scoped owner are deleted",
    objects: [
      ["role r", [missingOwner("node n")]],
      ["cm g/a", [missingOwner("node n")]],
      ["cm g2/b", [missingOwner("node n")]],
    ],
    kept: [],
    gone: ["role r", "cm g/a", "cm g2/b"],
  },
  {
    name: "of two names for one UID, only the existing object's is valid",
    objects: [
      ["cm g/owner"],
      ["secret g/s", ["cm g/owner", alteredReference("cm g/owner", { name: "other" })]],
    ],
    kept: ["secret g/s"],
    gone: [],
    owners: { "secret g/s": 1 },
  },
];

describe("garbage collection", () => {
  for (const c of cases)
    for (const order of ["watched from the start", "found at the start"] as const)
      test(`${c.name} (${order})`, async () => {
        const api = new MemoryApi();
        if (order === "watched from the start") await start(api);
        for (const [text, owners] of c.objects) await make(api, text, owners);
        if (order === "found at the start") await start(api);
        for (const text of c.deleted ?? [])
          await api.delete(targetOf(text), { propagationPolicy: "Background" });
        for (const text of c.gone)
          await until(`the end of ${text}`, async () => !(await find(api, text)));
        await settle(api);
        const left = await Promise.all(
          c.kept.map(async (text) => ((await find(api, text)) ? text : `${text} is gone`)),
        );
        expect(left).toEqual(c.kept);
        for (const [text, n] of Object.entries(c.owners ?? {}))
          expect((await find(api, text))?.metadata.ownerReferences?.length).toBe(n);
      });

  test("records an event for a cross-namespace owner reference", async () => {
    const api = await start();
    await make(api, "cm g/owner");
    await make(api, "cm g2/bad", ["cm g/owner"]);
    const { uid } = await referenceTo(api, "cm g/owner");
    await until("an event", async () => (await api.list(coreEvents)).items.length > 0);
    const event = (await api.list<coreV1.Event>(coreEvents)).items[0]!;
    expect([event.type, event.reason, event.message, event.involvedObject.name]).toEqual([
      "Warning",
      "OwnerRefInvalidNamespace",
      `ownerRef [v1/ConfigMap, namespace: g2, name: owner, uid: ${uid}] does not exist in namespace "g2"`,
      "bad",
    ]);
  });

  test("does not treat an owner as deleted while its kind is not served", async () => {
    const api = await start();
    await make(api, "widget g/w");
    const widget = await referenceTo(api, "widget g/w");
    const get = api.get.bind(api);
    api.get = async (target) => {
      if (target.resource !== "widgets") return get(target);
      const error = notFound({ resource: "" }, "");
      error.status.details = {};
      throw error;
    };
    await make(api, "cm g/child", [async () => widget]);
    await make(api, "cm g/other", [async () => widget, missingOwner("cm g/none")]);
    await settle(api);
    expect(await find(api, "cm g/child")).toBeDefined();
    expect(await find(api, "cm g/other")).toBeDefined();
  });

  test("orphans a dependent based on its live owner references, not the cached ones", async () => {
    const api = await start();
    await make(api, "cm g/owner");
    await make(api, "cm g/second");
    await make(api, "cm g/child", ["cm g/owner"]);
    await settle(api);
    const second = await referenceTo(api, "cm g/second");
    const first = await referenceTo(api, "cm g/owner");
    // Both changes reach the collector's cache only after it has read the child from the API
    // server.
    const deletion = api.delete(targetOf("cm g/owner"), { propagationPolicy: "Orphan" });
    const adoption = api.patch(targetOf("cm g/child"), "merge", {
      metadata: { ownerReferences: [first, second] },
    });
    await Promise.all([deletion, adoption]);
    await until("the owner's end", async () => !(await find(api, "cm g/owner")));
    await settle(api);
    expect((await find(api, "cm g/child"))?.metadata.ownerReferences?.map((o) => o.name)).toEqual([
      "second",
    ]);
  });

  test("keeps the graph of kinds that are briefly missing from discovery, and watches them again afterwards", async () => {
    const clock = new SimulatedClock();
    const api = new MemoryApi(clock);
    for (const of of [configMaps, secrets, widgets]) api.resources.push(of);
    const manager = new CheckedManager({
      kubernetesVersion: DEFAULT_VERSION,
      transport: api,
      controllers: ["garbage-collector-controller"],
      clock,
    });
    running.push(manager);
    await manager.start();
    await make(api, "widget g/w");
    await make(api, "cm g/child", ["widget g/w"]);
    await until("all to be seen", () => api.drained);
    const runResyncs = async (n: number) => {
      for (let i = 0; i < n; i++) {
        clock.advance(30_000);
        await api.idle();
      }
    };
    const gone = api.resources.splice(2);
    await runResyncs(3);
    expect(await find(api, "cm g/child")).toBeDefined();
    api.resources.push(...gone);
    await runResyncs(2);
    expect(await find(api, "cm g/child")).toBeDefined();
    await api.delete(targetOf("widget g/w"), { propagationPolicy: "Background" });
    await until("the end of what it owned", async () => !(await find(api, "cm g/child")));
  });
});

test("an owner that returns with an etcd restore is no longer absent", () => {
  const graph = new Graph();
  const owner: KubeObject = { metadata: { name: "owner", namespace: "g", uid: "U" } };
  const reference = { apiVersion: "v1", kind: "ConfigMap", name: "owner", uid: "U" };
  graph.upsert(configMaps, owner, noEffects());
  graph.upsert(
    secrets,
    { metadata: { name: "child", namespace: "g", uid: "C", ownerReferences: [reference] } },
    noEffects(),
  );
  const effects = noEffects();
  graph.remove(configMaps, owner, effects);
  expect([...effects.attemptToDelete].map((n) => n.identity.name)).toEqual(["child"]);
  expect(graph.absentOwners.has(identityOf(configMaps, owner))).toBe(true);
  graph.upsert(configMaps, owner, noEffects());
  expect(graph.absentOwners.has(identityOf(configMaps, owner))).toBe(false);
});
