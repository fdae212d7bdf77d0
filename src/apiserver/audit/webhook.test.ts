import { afterAll, expect, test } from "bun:test";
import { setTimeout as delay } from "node:timers/promises";
import { startApiServer } from "../../testing/api-server.ts";
import { testPki } from "../../testing/certificates.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { ReviewClient } from "../auth/webhooks/review-client.ts";
import { parsePolicy } from "./policy.ts";
import { AuditWebhook, MAX_BUFFERED_BYTES } from "./webhook.ts";

interface EventList {
  items: { requestURI: string; requestObject?: object; annotations: Record<string, string> }[];
}

const lists: EventList[] = [];
const pki = testPki();
const { cert, key } = pki.issue("webhook");
const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  tls: { cert, key },
  async fetch(request) {
    lists.push((await request.json()) as EventList);
    return new Response();
  },
});
afterAll(() => server.stop(true));

test("events are sent in batches, and large ones without their bodies", async () => {
  const client = new ReviewClient({ server: `https://localhost:${server.port}`, ca: pki.ca });
  const policy = parsePolicy(
    "{apiVersion: audit.k8s.io/v1, kind: Policy, omitStages: [RequestReceived], rules: [{level: Request}]}",
    () => {},
    defaultGates,
  );
  const file = {
    path: "",
    format: "json",
    maxSize: 0,
    maxAge: 0,
    maxBackups: 0,
    compress: false,
    strict: false,
  } as const;
  const webhook = { client, bufferSize: 100, batchSize: 3, batchBytes: 1e6, maxBatchWait: 60_000 };
  const s = await startApiServer({
    audit: { ...file, policy, webhook, maxEventSize: { webhook: 3000 } },
  });
  const maps = "/api/v1/namespaces/default/configmaps";
  for (const [name, length] of [
    ["small", 10],
    ["large", 5000],
  ] as const)
    await s.call("POST", `${maps}?name=${name}`, {
      metadata: { name },
      data: { a: "x".repeat(length) },
    });
  const metrics = await (
    await fetch(`${s.server}/metrics`, { tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key } })
  ).text();
  expect(metrics).toContain('apiserver_audit_level_total{level="Request"} 3');
  await s[Symbol.asyncDispose]();
  expect(lists.every(({ items }) => items.length <= 3)).toBe(true);
  const of = (name: string) =>
    lists.flatMap(({ items }) => items).find((e) => e.requestURI === `${maps}?name=${name}`);
  expect(of("small")?.requestObject).toMatchObject({ data: { a: "x".repeat(10) } });
  expect([of("large")?.requestObject, of("large")?.annotations["audit.k8s.io/truncated"]]).toEqual([
    undefined,
    "true",
  ]);
});

test("events that the webhook rejects are counted as lost", async () => {
  let lost = 0;
  const client = { send: () => Promise.reject(new Error("down")) };
  const webhook = new AuditWebhook(
    { client, bufferSize: 2, batchSize: 10, batchBytes: 100, maxBatchWait: 60_000 },
    (n) => {
      lost += n;
    },
  );
  expect([1, 2, 3].map((n) => webhook.enqueue(String(n)))).toEqual([true, true, false]);
  await webhook.flush();
  expect(lost).toBe(3);
});

test.each([
  ["blocking", 201, 200],
  ["blocking-strict", 500, 404],
] as const)(
  "in the mode %s, a response waits for the webhook, and is %d while it is down",
  async (mode, code, laterCode) => {
    const delivered: string[] = [];
    let isUp = true;
    const client = {
      async send(body: string) {
        await delay(20);
        if (!isUp) throw new Error("down");
        delivered.push(
          ...(JSON.parse(body) as { items: { stage: string }[] }).items.map(({ stage }) => stage),
        );
        return "";
      },
    };
    const policy = parsePolicy(
      "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, verbs: [create]}]}",
      () => {},
      defaultGates,
    );
    const file = {
      path: "",
      format: "json",
      maxSize: 0,
      maxAge: 0,
      maxBackups: 0,
      compress: false,
      strict: false,
    } as const;
    const webhook = {
      client,
      bufferSize: 100,
      batchSize: 1,
      batchBytes: 1e6,
      maxBatchWait: 60_000,
      mode,
    };
    await using s = await startApiServer({ audit: { ...file, policy, webhook } });
    const make = (name: string) =>
      s.call("POST", "/api/v1/namespaces/default/configmaps", { metadata: { name } });
    expect((await make("told")).code).toBe(201);
    expect(delivered.slice(-2)).toEqual(["RequestReceived", "ResponseComplete"]);
    isUp = false;
    const untold = await make("untold");
    expect(untold.code).toBe(code);
    if (code === 500) expect(untold.body.message).toContain("failed to store audit event");
    isUp = true;
    expect((await s.call("GET", "/api/v1/namespaces/default/configmaps/untold")).code).toBe(
      laterCode,
    );
  },
);

test("a slow webhook gets several batches at once before any event is dropped", async () => {
  const response = Promise.withResolvers<string>();
  let sent = 0;
  const send = (): Promise<string> => {
    sent++;
    return response.promise;
  };
  const options = { bufferSize: 10, batchSize: 1, batchBytes: 1000, maxBatchWait: 1000 };
  const webhook = new AuditWebhook({ client: { send }, ...options }, () => {});
  for (let i = 0; i < 50; i++) expect(webhook.enqueue("{}")).toBe(true);
  response.resolve("");
  await webhook.flush();
  expect(sent).toBe(50);
});

test("a batch is sent again after a 4xx response, but a review is not", async () => {
  let statuses = [401, 404, 200];
  await using flaky = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert, key },
    fetch: () => new Response(null, { status: statuses.shift()! }),
  });
  const config = { server: `https://localhost:${flaky.port}`, ca: pki.ca };
  const client = new ReviewClient(config, { retriesUnreachable: true, backoff: 1 });
  const options = { client, bufferSize: 1, batchSize: 1, batchBytes: 100, maxBatchWait: 1000 };
  expect(await new AuditWebhook(options, () => {}).deliver("{}")).toBe(true);
  expect(statuses).toEqual([]);
  statuses = [401, 200];
  await expect(new ReviewClient(config, { backoff: 1 }).send("{}")).rejects.toThrow("credentials");
});

test("the buffer of a webhook that does not respond is limited in bytes", () => {
  let dropped = 0;
  const client = { send: () => new Promise<never>(() => {}) };
  const limits = { bufferSize: 10_000, batchSize: 1, batchBytes: 1, maxBatchWait: 0 };
  const webhook = new AuditWebhook({ client, ...limits }, (events) => (dropped += events));
  const event = "x".repeat(MAX_BUFFERED_BYTES / 128);
  for (let i = 0; i < 200; i++) webhook.enqueue(event);
  expect(dropped).toBe(200 - 128);
});
