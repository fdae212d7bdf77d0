// What an operator does only in its pod: certificates, CA bundles, readiness and metrics.
//
// @integration
import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as z from "zod";
import { CertificateKeeper } from "../client/operator/certificate-keeper.ts";
import { renewedFiles } from "../client/operator/certificates.ts";
import { certificatesIn, findIssuer } from "../platform/crypto/certificate.ts";
import { setLogWriter } from "../platform/log.ts";
import { freePort } from "../testing/ports.ts";
import { eventually } from "../testing/until.ts";
import {
  builtin,
  type Client,
  Cluster,
  counter,
  customResource,
  gauge,
  histogram,
  manifestsOf,
  operate,
} from "./mod.ts";

const MINUTE = 60_000;
const DAY = 86_400_000;
const HOST = "notes-webhooks.ops.svc";
const identity = { name: "notes", namespace: "ops" };
const options = { ...identity, image: "notes:1" };
const names = { group: "example.com", kind: "Note", plural: "notes", spec: z.object({}) };
const v1 = customResource({ ...names, version: "v1" });
const same = () => ({ spec: {} });
const v2 = customResource({ ...names, version: "v2", previous: { of: v1, up: same, down: same } });
const operator = { of: v2, validate() {}, default() {}, async reconcile() {} };

const crds = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");
const validating = builtin("admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration");
const mutating = builtin("admissionregistration.k8s.io/v1/MutatingWebhookConfiguration");

async function bundlesOf(cluster: Cluster): Promise<string[]> {
  const configs = [
    (await cluster.in(crds).get("notes.example.com")).spec.conversion?.webhook?.clientConfig,
    (await cluster.in(validating).get("notes.ops")).webhooks![0]!.clientConfig,
    (await cluster.in(mutating).get("notes.ops")).webhooks![0]!.clientConfig,
  ];
  return configs.map((config) => atob(config?.caBundle ?? ""));
}

/** `served` has each certificate that the replica has served. */
function startReplica(client: Client, directory?: string) {
  const served: string[] = [];
  const keeper = new CertificateKeeper(client, {
    ...identity,
    directory,
    async serve({ cert }) {
      if (served.at(-1) !== cert) served.push(cert);
    },
  });
  keeper.add(operator);
  return Object.assign(keeper, { served });
}

async function expectTrusted(cluster: Cluster, ...replicas: { served: string[] }[]): Promise<void> {
  for (const bundle of await bundlesOf(cluster))
    for (const { served } of replicas) {
      const certificate = new X509Certificate(served.at(-1)!);
      expect(findIssuer(bundle, served.at(-1)!)).toBeString();
      expect(certificate.checkHost(HOST)).toBe(HOST);
      expect(Date.parse(certificate.validTo)).toBeGreaterThan(cluster.clock.now());
    }
}

test("three replicas share a certificate, and serve a renewed one only once it is trusted", async () => {
  await using cluster = await Cluster.start();
  const client = await cluster.install(manifestsOf(operator, options));
  await using a = startReplica(client);
  await using b = startReplica(client);
  await eventually(() => expect([a.problem, b.problem]).toEqual([undefined, undefined]));
  await expectTrusted(cluster, a, b);
  expect(b.served).toEqual([a.served[0]!]);

  // The certificate is due for renewal, but the bundles cannot be written.
  await cluster.clock.advance(245 * DAY - 10 * MINUTE);
  const fault = cluster.inject(({ verb, target }) =>
    verb === "patch" && target.resource === mutating.resource ? new Error("down") : undefined,
  );
  await cluster.clock.advance(20 * MINUTE);
  await cluster.clock.advance(20 * MINUTE);
  expect(certificatesIn((await bundlesOf(cluster))[0]!)).toHaveLength(2);
  await using c = startReplica(client);
  await eventually(() => expect(c.served).toEqual(a.served));
  await expectTrusted(cluster, a, b, c);

  fault[Symbol.dispose]();
  await cluster.clock.advance(3 * MINUTE);
  await eventually(() => expect([a, b, c].map(({ served }) => served.length)).toEqual([2, 2, 2]));
  expect(new Set([a, b, c].map(({ served }) => served[1])).size).toBe(1);
  await expectTrusted(cluster, a, b, c);
});

test("an expired or damaged certificate and a replaced bundle are repaired", async () => {
  await using cluster = await Cluster.start();
  const client = await cluster.install(manifestsOf(operator, options));
  const secrets = cluster.in("v1/Secret", "ops");
  const expired = renewedFiles([], HOST, Date.now() - 400 * DAY);
  await secrets.patch("notes-webhooks", { stringData: JSON.parse(JSON.stringify(expired)) });
  await using replica = startReplica(client);
  await eventually(() => expectTrusted(cluster, replica));

  await secrets.patch("notes-webhooks", { stringData: { "tls.key": "damaged" } });
  await eventually(() => expect(replica.served).toHaveLength(2));
  await cluster.in(validating).delete("notes.ops");
  await cluster.install(manifestsOf(operator, options));
  await eventually(() => expectTrusted(cluster, replica));
});

test("replicas that start without the Secret are trusted, and share it once it is back", async () => {
  await using cluster = await Cluster.start();
  const client = await cluster.install(manifestsOf(operator, options));
  await using a = startReplica(client);
  await eventually(() => expect(a.problem).toBeUndefined());
  await cluster.in("v1/Secret", "ops").delete("notes-webhooks");
  await using b = startReplica(client);
  await using c = startReplica(client);
  await eventually(() => expect([b.problem, c.problem]).toEqual([undefined, undefined]));
  await cluster.clock.advance(30 * MINUTE);
  await expectTrusted(cluster, a, b, c);

  await cluster.install(manifestsOf(operator, options));
  await cluster.clock.advance(30 * MINUTE);
  await eventually(() =>
    expect(new Set([a, b, c].map(({ served }) => served.at(-1))).size).toBe(1),
  );
  await expectTrusted(cluster, a, b, c);
});

test("a certificate's error is not logged as a failed reconcile", async () => {
  await using cluster = await Cluster.start();
  const client = await cluster.install(manifestsOf(operator, options));
  let log = "";
  using _log = { [Symbol.dispose]: setLogWriter((line) => (log += line)) };
  await using _ = startReplica(client, join(import.meta.dir, "no-certificate"));
  await eventually(() => expect(log).toContain("webhooks' certificate failed"));
  expect(log).not.toContain("Reconcile failed");
});

test("a reconcile that meets a webhook without pods is logged without a stack", async () => {
  await using cluster = await Cluster.start();
  await cluster.apply(v1.crd);
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: {} });
  const guard = { of: builtin("v1/ConfigMap"), validate() {}, async reconcile() {} };
  await cluster.in("v1/Namespace").create({ metadata: { name: "ops" } });
  await cluster.apply(manifestsOf(guard, { ...options, createNamespace: true }));
  let log = "";
  using _log = { [Symbol.dispose]: setLogWriter((line) => (log += line)) };
  void operate(cluster.client, {
    of: v1,
    async reconcile(_, { client }) {
      await client.apply("v1/ConfigMap", { metadata: { name: "a" } });
      return { requeueAfter: 100 };
    },
  });
  await eventually(() => expect(log).toMatch(/Reconcile failed.*failed calling webhook.*"Note"/));
  expect(log).not.toContain("stack=");
});

test("a mounted certificate is reloaded, and its CA replaces the old one after a while", async () => {
  await using cluster = await Cluster.start();
  const manifests = manifestsOf(operator, { ...options, certificateSecret: "issued" });
  const roles = manifests.items.filter(({ kind }) => kind?.endsWith("Role"));
  expect(JSON.stringify(roles)).not.toContain('"secrets"');
  const client = await cluster.install(manifests);
  const dir = mkdtempSync(join(tmpdir(), "kubun-certificates-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  const mount = (): void => {
    for (const [name, text] of Object.entries(renewedFiles([], HOST, Date.now())))
      if (text) writeFileSync(join(dir, name), text);
  };
  mount();
  await using replica = startReplica(client, dir);
  await eventually(() => expectTrusted(cluster, replica));
  mount();
  await cluster.clock.advance(MINUTE);
  await eventually(() => expect(replica.served).toHaveLength(2));
  await expectTrusted(cluster, replica, { served: replica.served.slice(0, 1) });
  await cluster.clock.advance(11 * MINUTE);
  await eventually(async () =>
    expect((await bundlesOf(cluster)).map((bundle) => certificatesIn(bundle).length)).toEqual([
      1, 1, 1,
    ]),
  );
  await expectTrusted(cluster, replica);
});

const getter = (address: string) => async (path: string) => {
  const response = await fetch(`http://${address}${path}`, { proxy: "", keepalive: false });
  return `${response.status} ${await response.text()}`;
};

test("/readyz does not wait for a list that needs the conversion webhook", async () => {
  await using cluster = await Cluster.start();
  await cluster.apply(v1.crd);
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: {} });
  await cluster.apply(v2.crd);
  await eventually(() => expect(cluster.in(v2).list()).rejects.toThrow("conversion webhook"));
  const healthAddress = `127.0.0.1:${freePort()}`;
  const { group, version, resource, kind, namespaced } = v2;
  const of = { group, version, resource, kind, namespaced };
  void operate(cluster.client, { of, healthAddress, async reconcile() {} });
  await eventually(async () => {
    expect(await getter(healthAddress)("/metrics")).toContain('master_status{name="kubun"} 1');
    expect(await getter(healthAddress)("/readyz")).toBe("200 ok\n");
  });
});

/** What kubebuilder's Grafana plugin queries, and the rest of controller-runtime's controller. */
const standardSeries = [
  "controller_runtime_active_workers",
  "controller_runtime_max_concurrent_reconciles",
  "controller_runtime_reconcile_errors_total",
  "controller_runtime_reconcile_panics_total",
  "controller_runtime_reconcile_time_seconds_bucket",
  "controller_runtime_reconcile_timeouts_total",
  "controller_runtime_reconcile_total",
  "controller_runtime_terminal_reconcile_errors_total",
  "process_cpu_seconds_total",
  "process_resident_memory_bytes",
  "workqueue_adds_total",
  "workqueue_depth",
  "workqueue_longest_running_processor_seconds",
  "workqueue_queue_duration_seconds_bucket",
  "workqueue_retries_total",
  "workqueue_unfinished_work_seconds",
  "workqueue_work_duration_seconds_bucket",
];

test("/metrics has controller-runtime's series from the start, and the author's", async () => {
  await using cluster = await Cluster.start();
  const healthAddress = `127.0.0.1:${freePort()}`;
  const metrics = () => getter(healthAddress)("/metrics");
  const read = counter("notes_read_total", "Notes that were read.");
  const open = gauge("notes_open", "Open notes.");
  const length = histogram("notes_length", "The length of notes.", [10, 1]);
  const release = Promise.withResolvers<void>();
  const measured = {
    ...operator,
    healthAddress,
    metrics: [read, open, length],
    async reconcile() {
      read.inc(1, { b: "2", a: "1" });
      read.inc(1, { a: "1", b: "2" });
      open.set(7);
      length.observe(5);
      await release.promise;
    },
  };
  void operate(await cluster.install(manifestsOf(operator, options)), measured);
  const idle = await eventually(metrics);
  expect(standardSeries.filter((name) => !new RegExp(`^${name}[{ ]`, "m").test(idle))).toEqual([]);

  await cluster.in(v2).create({ metadata: { name: "a" }, spec: {} });
  await cluster.clock.advance(5000);
  const busy = await metrics();
  expect(busy).toContain('controller_runtime_active_workers{controller="notes/notes"} 1\n');
  expect(busy).toMatch(/^workqueue_unfinished_work_seconds\{.*name="notes\/notes"\} [1-9]/m);
  expect(busy).toContain('requests_total{code="200",webhook="/validate/notes.example.com/v2"} 1\n');
  expect(busy).toContain('notes_read_total{a="1",b="2"} 2\n');
  expect(busy).toContain("notes_open 7\n");
  expect(busy).toContain('notes_length_bucket{le="1"} 0\nnotes_length_bucket{le="10"} 1\n');
  release.resolve();
  await eventually(async () =>
    expect(await metrics()).toContain('reconcile_time_seconds_count{controller="notes/notes"} 1\n'),
  );
  expect(() => counter("notes-read", "Notes.")).toThrow("only letters");
});
