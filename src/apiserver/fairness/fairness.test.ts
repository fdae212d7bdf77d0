// @integration
import { expect, test } from "bun:test";
import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";
import { startApiServer } from "../../testing/api-server.ts";
import type { Attributes } from "../model/request.ts";
import { allocate } from "./allocation.ts";
import { defaultLevels, defaultSchemas } from "./defaults.ts";
import { FlowController } from "./fairness.ts";
import { type QueueRequest, QueueSet } from "./queues.ts";
import { deal, flowHash } from "./shuffle-sharding.ts";
import { estimateWork } from "./work-estimator.ts";

const masters = { name: "root", groups: ["system:masters", "system:authenticated"] };
const node = { name: "system:node:a", groups: ["system:nodes", "system:authenticated"] };
const scheduler = { name: "system:kube-scheduler", groups: ["system:authenticated"] };
const jane = { name: "jane", groups: ["system:authenticated"] };
const account = (namespace: string) => ({
  name: `system:serviceaccount:${namespace}:a`,
  groups: ["system:serviceaccounts", `system:serviceaccounts:${namespace}`, "system:authenticated"],
});
const nobody = { name: "system:anonymous", groups: ["system:unauthenticated"] };
const on = (
  user: Attributes["user"],
  verb: string,
  resource: string,
  group = "",
  namespace?: string,
): Attributes => ({
  user,
  verb,
  path: "",
  resource: { group, version: "v1", resource, ...(namespace ? { namespace } : {}) },
});

const source = (
  more: {
    schemas?: flowcontrol.FlowSchema[];
    levels?: flowcontrol.PriorityLevelConfiguration[];
  } = {},
) => ({
  levels: () => [...defaultLevels, ...(more.levels ?? [])],
  schemas: () => [...defaultSchemas, ...(more.schemas ?? [])],
  generation: () => 0,
  setCondition: () => undefined,
});

test("requests match the same FlowSchemas as upstream", () => {
  const fairness = new FlowController(source(), { seats: 600, maxQueueWait: 1000 });
  const rows: [attributes: Attributes, schema: string][] = [
    [on(masters, "delete", "pods"), "exempt"],
    [{ user: nobody, verb: "get", path: "/livez" }, "probes"],
    [{ user: nobody, verb: "get", path: "/livez/ping" }, "probes"],
    [{ user: nobody, verb: "get", path: "/version" }, "global-default"],
    [
      on(scheduler, "update", "leases", "coordination.k8s.io", "kube-system"),
      "system-leader-election",
    ],
    [on(scheduler, "list", "pods"), "kube-scheduler"],
    [on(node, "patch", "nodes"), "system-node-high"],
    [on(node, "update", "leases", "coordination.k8s.io", "kube-node-lease"), "system-node-high"],
    [on(node, "get", "secrets", "", "default"), "system-nodes"],
    [on(account("kube-system"), "get", "pods", "", "default"), "kube-system-service-accounts"],
    [on(account("kube-system-2"), "get", "pods", "", "default"), "service-accounts"],
    [on(jane, "list", "pods"), "global-default"],
  ];
  for (const [attributes, schema] of rows)
    expect(fairness.classify(attributes).schema.metadata.name).toBe(schema);
});

test("the levels share the seats as upstream computes it", () => {
  const fairness = new FlowController(source(), { seats: 600, maxQueueWait: 1000 });
  fairness.classify(on(jane, "get", "pods"));
  const found = Object.fromEntries(
    [...fairness.levels].map((l) => [l.name, [l.nominalSeats, l.lowerBound]]),
  );
  expect(found).toEqual({
    exempt: [0, 0],
    "catch-all": [13, 13],
    system: [74, 50],
    "node-high": [98, 73],
    "leader-election": [25, 25],
    "workload-high": [98, 49],
    "workload-low": [245, 24],
    "global-default": [49, 24],
  });
});

test("a flow always gets the same few distinct queues", () => {
  const hand = deal(flowHash("global-default", "jane"), 128, 6);
  expect(deal(flowHash("global-default", "jane"), 128, 6)).toEqual(hand);
  expect(hand).toEqual([24, 0, 86, 104, 74, 31]);
  // The expected hands are those of k8s.io/apiserver/pkg/util/shufflesharding.
  expect(deal(0n, 128, 4)).toEqual([0, 1, 2, 3]);
  expect(deal(2n ** 64n - 1n, 64, 3)).toEqual([63, 15, 55]);
});

test("seats are allocated by demand, within the bounds", () => {
  const rows: [
    sum: number,
    wants: [lowerBound: number, target: number, upperBound: number][],
    seats: number[],
  ][] = [
    [
      100,
      [
        [0, 50, 100],
        [0, 50, 100],
      ],
      [50, 50],
    ],
    [
      100,
      [
        [0, 90, 100],
        [0, 10, 100],
      ],
      [90, 10],
    ],
    [
      100,
      [
        [40, 40, 100],
        [0, 400, 100],
      ],
      [40, 60],
    ],
    [
      100,
      [
        [0, 400, 30],
        [10, 20, 100],
      ],
      [30, 70],
    ],
  ];
  for (const [sum, wants, seats] of rows) {
    const found = allocate(
      sum,
      wants.map(([lowerBound, target, upperBound]) => ({ lowerBound, target, upperBound })),
    );
    expect(found.seats.map(Math.round)).toEqual(seats);
  }
});

test("a flood of one flow does not keep the others waiting", () => {
  const queues = new QueueSet(10, { queues: 64, lengthLimit: 50 });
  const LASTS = 10;
  const done = new Map<string, number[]>();
  const ends: { at: number; ticket: QueueRequest }[] = [];
  let refused = 0;
  let peak = 0;
  const arrive = (flow: string, now: number) => {
    const ticket: QueueRequest = { seats: 1 };
    const begin = (at: number) => {
      done.set(flow, [...(done.get(flow) ?? []), at - now]);
      ends.push({ at: at + LASTS, ticket });
    };
    ticket.onDispatch = () => begin(clock);
    const outcome = queues.startRequest(ticket, deal(flowHash("schema", flow), 64, 6), now);
    if (outcome === "execute" && !ends.some((e) => e.ticket === ticket)) begin(now);
    else if (outcome !== "wait" && outcome !== "execute") refused++;
  };
  let clock = 0;
  for (; clock < 5000; clock++) {
    for (const { ticket } of ends.filter((e) => e.at <= clock)) queues.finish(ticket, clock);
    ends.splice(0, ends.length, ...ends.filter((e) => e.at > clock));
    // One flow offers ten times the server's capacity, and four others very little.
    for (let i = 0; i < 10; i++) arrive("elephant", clock);
    if (clock % 50 === 0) for (const mouse of ["a", "b", "c", "d"]) arrive(mouse, clock);
    peak = Math.max(peak, queues.seatsInUse);
  }
  const waits = ["a", "b", "c", "d"].flatMap((mouse) => done.get(mouse)!);
  expect(waits.length).toBe(400);
  expect(Math.max(...waits)).toBeLessThan(100);
  expect(peak).toBe(10);
  expect(refused).toBeGreaterThan(40_000);
  // The heavy flow gets the remaining capacity.
  expect(done.get("elephant")!.length).toBeGreaterThan(4500);
});

test("a level without seats executes one request at a time if it has no queues, and none if it has queues", () => {
  const alone = new QueueSet(0);
  const [first, second] = [{ seats: 1 }, { seats: 1 }];
  expect([alone.startRequest(first, [], 0), alone.startRequest(second, [], 0)]).toEqual([
    "execute",
    "concurrency-limit",
  ]);
  alone.finish(first, 1);
  expect(alone.startRequest(second, [], 1)).toBe("execute");
  expect(new QueueSet(0, { queues: 1, lengthLimit: 5 }).startRequest(first, [0], 0)).toBe("wait");
});

test("a level borrows unused seats, and gives them back", async () => {
  let now = 1000;
  const fairness = new FlowController(source(), {
    seats: 600,
    maxQueueWait: 60_000,
    now: () => now,
  });
  const flow = fairness.classify(on(jane, "get", "pods"));
  const limit = () => flow.level.queues.limit;
  const before = limit();
  const leaves = Array.from({ length: 300 }, () => fairness.acquire(flow, on(jane, "get", "pods")));
  now += 10_000;
  void fairness.acquire(flow, on(jane, "get", "pods"));
  expect(limit()).toBeGreaterThan(before * 2);
  for (const leave of leaves) (await leave)();
  for (let i = 0; i < 400; i++) {
    now += 10_000;
    const other = on(node, "get", "secrets", "", "default");
    (await fairness.acquire(fairness.classify(other), other))();
  }
  expect(limit()).toBeLessThan(before * 2);
});

test("responses name their FlowSchema, and a full level rejects requests", async () => {
  await using s = await startApiServer({
    tokens: [
      { token: "jane", user: "jane", groups: ["system:masters"] },
      { token: "joe", user: "joe" },
    ],
  });
  const api = "/apis/flowcontrol.apiserver.k8s.io/v1";
  const limitResponse = { type: "Queue", queuing: { queues: 1, handSize: 1, queueLengthLimit: 1 } };
  const limited = {
    nominalConcurrencyShares: 0,
    limitResponse,
    lendablePercent: 0,
    borrowingLimitPercent: 0,
  };
  const level = await s.call("POST", `${api}/prioritylevelconfigurations`, {
    metadata: { name: "none" },
    spec: { type: "Limited", limited },
  });
  const rules = [
    {
      subjects: [{ kind: "User", user: { name: "joe" } }],
      nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["/version"] }],
    },
  ];
  const spec = { priorityLevelConfiguration: { name: "none" }, matchingPrecedence: 50, rules };
  const schema = await s.call("POST", `${api}/flowschemas`, { metadata: { name: "joe" }, spec });
  const end = new AbortController();
  const ask = (token: string, signal?: AbortSignal) =>
    fetch(`${s.server}/version`, {
      headers: { authorization: `Bearer ${token}` },
      tls: { ca: s.ca },
      signal,
    });
  // One request waits in the queue, and the other finds it full.
  const two = [ask("joe", end.signal), ask("joe", end.signal)];
  const refused = await Promise.race(two);
  end.abort();
  await Promise.allSettled(two);
  expect([refused.status, refused.headers.get("retry-after")]).toEqual([429, "1"]);
  expect(refused.headers.get("x-kubernetes-pf-flowschema-uid")).toBe(schema.body.metadata.uid);
  expect(refused.headers.get("x-kubernetes-pf-prioritylevel-uid")).toBe(level.body.metadata.uid);
  expect((await ask("jane")).status).toBe(200);
  const { status } = (await s.call("GET", `${api}/flowschemas/joe`)).body;
  expect(status.conditions[0]).toMatchObject({
    type: "Dangling",
    status: "False",
    reason: "Found",
  });
  const metrics = await (
    await fetch(`${s.server}/metrics`, {
      headers: { authorization: "Bearer jane" },
      tls: { ca: s.ca },
    })
  ).text();
  expect(metrics).toContain(
    'apiserver_flowcontrol_rejected_requests_total{priority_level="none",flow_schema="joe",reason="queue-full"} 1',
  );
  // The server may have seen that the waiting client is gone.
  expect(metrics).toMatch(/^apiserver_request_terminations_total\{.*code="429"\} [12]$/m);
});

test("lists take seats by object count, and writes by watcher count", () => {
  const work = (verb: string, query: string, objects: number, watches: number) => {
    const { seats, additionalLatency } = estimateWork(
      verb,
      new URLSearchParams(query),
      objects,
      watches,
    );
    return [seats, additionalLatency];
  };
  expect(work("list", "", 950, 0)).toEqual([10, 0]);
  expect(work("list", "limit=150", 950, 0)).toEqual([2, 0]);
  expect(work("watch", "sendInitialEvents=true", 950, 0)).toEqual([10, 0]);
  for (const query of ["", "resourceVersion=0"])
    expect(work("watch", query, 950, 0)).toEqual([10, 0]);
  expect(work("watch", "resourceVersion=7", 950, 0)).toEqual([1, 0]);
  expect(work("update", "", 950, 9)).toEqual([1, 0]);
  expect(work("update", "", 950, 45)).toEqual([5, 5]);
  expect(work("delete", "", 950, 1000)).toEqual([10, 50]);
  expect(work("get", "", 950, 1000)).toEqual([1, 0]);
});

test("a watch holds a seat only during initialization", async () => {
  await using s = await startApiServer({
    tokens: [{ token: "jane", user: "jane", groups: ["system:masters-not"] }],
  });
  const text = async () => {
    const answer = await fetch(`${s.server}/metrics`, {
      tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
    });
    return answer.text();
  };
  const headers = { authorization: "Bearer jane" };
  const abort = new AbortController();
  // The watch is forbidden, but flow control dispatches it first.
  await fetch(`${s.server}/api/v1/pods?watch=1`, {
    headers,
    tls: { ca: s.ca },
    signal: abort.signal,
  });
  const metrics = await text();
  const row = (name: string) =>
    new RegExp(`^${name}\\{[^}]*priority_level="global-default"[^}]*\\} (\\d+)`, "m").exec(
      metrics,
    )?.[1];
  expect(row("apiserver_flowcontrol_dispatched_requests_total")).toBe("1");
  expect(row("apiserver_flowcontrol_current_executing_seats")).toBe("0");
  abort.abort();
});
