import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { until } from "../../testing/until.ts";
import type { ExtenderConfig } from "../config/types.ts";
import { clusterWith, node, pod } from "../testing.ts";
import { Extender } from "./extender.ts";

/** Starts an extender with a handler for each verb, and records its requests. */
function extender(answers: Record<string, (requests: never) => unknown>) {
  const requests: [verb: string, body: object][] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const verb = new URL(request.url).pathname.split("/").at(-1)!;
      const body = (await request.json()) as never;
      requests.push([verb, body]);
      const answer = await answers[verb]?.(body);
      return answer === undefined ? new Response("no", { status: 500 }) : Response.json(answer);
    },
  });
  const config = (more: Partial<ExtenderConfig>): ExtenderConfig => ({
    urlPrefix: `http://127.0.0.1:${server.port}/scheduler`,
    ...more,
  });
  return { requests, config, [Symbol.asyncDispose]: () => server.stop(true) };
}
const configured = (...extenders: ExtenderConfig[]) => ({ configuration: { extenders } });

test("an extender filters, prioritizes and binds, by names of nodes", async () => {
  let bind: (body: { PodName: string; Node: string }) => Promise<void> = async () => {};
  await using e = extender({
    filter: ({ NodeNames }: { NodeNames: string[] }) => ({
      NodeNames: NodeNames.filter((name) => name !== "a"),
      FailedNodes: { a: "node(s) had no license" },
    }),
    prioritize: ({ NodeNames }: { NodeNames: string[] }) =>
      NodeNames.map((Host) => ({ Host, Score: Host === "c" ? 10 : 0 })),
    bind(body: { PodName: string; Node: string }) {
      void bind(body);
      return {};
    },
  });
  const all = {
    filterVerb: "filter",
    prioritizeVerb: "prioritize",
    bindVerb: "bind",
    weight: 5,
    nodeCacheCapable: true,
  };
  await using c = await clusterWith(configured(e.config(all)), node("a"), node("b"), node("c"));
  bind = async ({ PodName, Node }) => {
    const target = {
      group: "",
      version: "v1",
      resource: "pods",
      namespace: "default",
      name: PodName,
      subresource: "binding",
    };
    await c.api.create(target, { target: { name: Node } });
  };
  await c.create(pod("web"));
  expect(await c.bound("web")).toBe("c");
  expect(e.requests.map(([verb]) => verb)).toEqual(["filter", "prioritize", "bind"]);
  await c.create(pod("lost", { spec: { nodeSelector: { "kubernetes.io/hostname": "a" } } }));
  expect((await c.refused("lost")).message).toStartWith(
    "0/3 nodes are available: 1 node(s) had no license, 2 node(s) didn't match Pod's node affinity/selector.",
  );
});

test("an extender is called only for pods with its managed resources, and may fail if it is ignorable", async () => {
  await using e = extender({});
  const manages = (name: string) => ({ filterVerb: "filter", managedResources: [{ name }] });
  const extraAllocatable = { "example.com/a": "9", "example.com/b": "9" };
  const extenders = [
    e.config({ ...manages("example.com/a"), ignorable: true }),
    e.config(manages("example.com/b")),
  ];
  await using c = await clusterWith(configured(...extenders), node("n", { extraAllocatable }));
  await c.create(pod("plain"));
  await c.bound("plain");
  expect(e.requests).toEqual([]);
  await c.create(pod("ignores", { requests: { "example.com/a": "1" } }));
  await c.bound("ignores");
  expect(e.requests).toHaveLength(1);
  await c.create(pod("insists", { requests: { "example.com/b": "1" } }));
  expect(await c.refused("insists")).toMatchObject({
    reason: "SchedulerError",
    message: expect.stringContaining("code 500"),
  });
});

test("nodes need not offer a resource that is ignoredByScheduler", async () => {
  await using e = extender({
    filter: ({ NodeNames }: { NodeNames: string[] }) => ({ nodenames: NodeNames }),
  });
  const managedResources = [
    { name: "example.com/a", ignoredByScheduler: true },
    { name: "example.com/b" },
  ];
  await using c = await clusterWith(
    configured(e.config({ filterVerb: "filter", nodeCacheCapable: true, managedResources })),
    node("n"),
  );
  await c.create(pod("a", { requests: { "example.com/a": "9" } }));
  expect(await c.bound("a")).toBe("n");
  await c.create(pod("b", { requests: { "example.com/b": "9" } }));
  expect((await c.refused("b")).message).toContain("Insufficient example.com/b");
});

test("an extender selects preemption victims", async () => {
  interface PreemptionArgs {
    NodeNameToVictims: Record<string, { Pods: core.Pod[] }>;
  }
  await using e = extender({
    preempt: ({ NodeNameToVictims }: PreemptionArgs) => ({
      NodeNameToMetaVictims: Object.fromEntries(
        Object.entries(NodeNameToVictims)
          .filter(([name]) => name === "b")
          .map(([name, { Pods }]) => [name, { Pods: Pods.map((p) => ({ UID: p.metadata.uid })) }]),
      ),
    }),
  });
  await using c = await clusterWith(
    configured(e.config({ preemptVerb: "preempt" })),
    node("a", { cpu: "1" }),
    node("b", { cpu: "1" }),
  );
  for (const [name, priority] of [
    ["low", 0],
    ["middle", 5],
  ] as const)
    await c.create(
      pod(name, {
        requests: { cpu: "1" },
        spec: { priority, nodeSelector: { "kubernetes.io/hostname": priority ? "b" : "a" } },
      }),
    );
  await Promise.all([c.bound("low"), c.bound("middle")]);
  await c.create(pod("high", { requests: { cpu: "1" }, spec: { priority: 10 } }));
  await until(
    "the nomination",
    async () => (await c.get("high")).status?.nominatedNodeName === "b",
  );
  await c.remove("middle");
  expect(await c.bound("high")).toBe("b");
  expect((await c.get("low")).spec.nodeName).toBe("a");
});

test("no pod is preempted for a pod that was recreated during an extender call", async () => {
  const answered = Promise.withResolvers<void>();
  await using e = extender({
    async preempt({
      NodeNameToVictims,
    }: {
      NodeNameToVictims: Record<string, { Pods: core.Pod[] }>;
    }) {
      await answered.promise;
      return {
        NodeNameToMetaVictims: {
          a: { Pods: NodeNameToVictims.a!.Pods.map((p) => ({ UID: p.metadata.uid })) },
        },
      };
    },
  });
  await using c = await clusterWith(
    configured(e.config({ preemptVerb: "preempt" })),
    node("a", { cpu: "1" }),
  );
  await c.create(pod("low", { requests: { cpu: "1" } }));
  await c.bound("low");
  await c.create(pod("high", { requests: { cpu: "1" }, spec: { priority: 10 } }));
  await until("the extender is asked", () => e.requests.length > 0);
  await c.remove("high");
  await c.create(pod("high"));
  // MemoryApi delivers watch events in later turns of the event loop, and the extender must not
  // overtake them.
  for (let tick = 0; tick < 20; tick++) await new Promise(setImmediate);
  answered.resolve();
  expect(await c.bound("high")).toBe("a");
  expect((await c.get("low")).metadata.deletionTimestamp).toBeUndefined();
});

test("an extender's replies are read as Go reads them", async () => {
  let reply: unknown;
  await using e = extender({ any: () => reply });
  const verbs = { filterVerb: "any", prioritizeVerb: "any", preemptVerb: "any", bindVerb: "any" };
  const client = new Extender(e.config(verbs));
  const web = pod("web") as core.Pod;
  const nodes = [node("a") as core.Node];

  reply = {
    nodes: { Items: [{ Metadata: { NAME: "a" } }] },
    NodeNames: null,
    FailedNodes: null,
    Error: null,
  };
  expect(await client.filter(web, nodes)).toEqual({ feasible: new Set(["a"]), failed: new Map() });
  reply = [
    { host: "a", score: null },
    { HOST: "b", Score: 2 },
  ];
  expect([...(await client.prioritize(web, nodes))]).toEqual([
    ["a", 0],
    ["b", 20],
  ]);
  reply = { nodeNameToMetaVictims: { a: null, b: { pods: [{ uid: "1" }] } } };
  expect([...(await client.preempt(web, new Map()))]).toEqual([
    ["a", { uids: [], violations: 0 }],
    ["b", { uids: ["1"], violations: 0 }],
  ]);
  reply = null;
  await client.bind(web, "a");

  reply = [{ Host: "a", Score: "2" }];
  await expect(client.prioritize(web, nodes)).rejects.toThrow(
    "json: cannot unmarshal string into Go struct field HostPriority.Score of type int64",
  );
});
