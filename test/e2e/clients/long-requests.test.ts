// Each kind of long-lived request, 2000 at once: it works or is refused at a documented limit, and
// other requests are answered.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { HttpTransport, type RestConfig } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { configMaps, pods } from "../../../src/client/resources.ts";
import { directFetch } from "../../../src/platform/http/direct-fetch.ts";
import { dialExec, dialPortForward, UpgradeRefused } from "../../../src/rpc/remotecommand/mod.ts";
import { MAX_EXECS } from "../../../src/runtime/streaming/server.ts";
import { testPki } from "../../../src/testing/certificates.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

const COUNT = 2000;
/** Requests that are being opened at a time, so that no handshake times out on a busy machine. */
const OPENING = 50;
const TIMEOUT = 600_000;
const POD = "/api/v1/namespaces/default/pods/box";
const inDefault = { ...configMaps, namespace: "default" };

describe.skipIf(lacks(exhaustive))(`${COUNT} at once`, () => {
  const pki = testPki();
  const cleanUp = new AsyncDisposableStack();
  const heldReviews: (() => void)[] = [];
  let config: RestConfig;
  let api: HttpTransport;
  let port: number;

  /** The pod's server, an aggregated API server and a webhook in one. */
  async function backend(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname.endsWith("/streams"))
      return new Response(new ReadableStream({ start: (body) => body.enqueue("open\n") }));
    if (pathname !== "/review")
      return Response.json({
        kind: "APIResourceList",
        groupVersion: "example.com/v1",
        resources: [],
      });
    const { request: review, ...type } = await request.json();
    if (review.name.startsWith("held"))
      await new Promise<void>((release) => heldReviews.push(release));
    return Response.json({ ...type, response: { uid: review.uid, allowed: true } });
  }

  beforeAll(async () => {
    const cluster = cleanUp.use(await TestCluster.up());
    await buildBox(cluster);
    config = await loadKubeconfig(cluster.kubeconfig);
    api = new HttpTransport(config);
    const serving = { port: 0, idleTimeout: 0, fetch: backend };
    port = cleanUp.use(Bun.serve(serving)).port!;
    const securePort = cleanUp.use(Bun.serve({ ...serving, tls: pki.issue("localhost") })).port;
    const stdin = `---
{apiVersion: v1, kind: Pod, metadata: {name: box}, spec: {hostNetwork: true, containers: [
  {name: c, image: "${BOX}", stdin: true, command: [sh, -c, "echo open; exec cat"]}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: backend}, spec: {type: ExternalName, externalName: localhost}}
---
{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.example.com}, spec: {
  group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, insecureSkipTLSVerify: true,
  service: {namespace: default, name: backend, port: ${securePort}}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: backend}, webhooks: [{
  name: backend.example.com, sideEffects: None, admissionReviewVersions: [v1], timeoutSeconds: 30,
  clientConfig: {url: "https://localhost:${securePort}/review", caBundle: "${btoa(pki.ca)}"},
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}]}`;
    await cluster.kubectl(["apply", "-f", "-"], { stdin });
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/box", "--timeout=100s"]);
    await cluster.kubectl([
      "wait",
      "--for=condition=Available",
      "apiservice/v1.example.com",
      "--timeout=100s",
    ]);
  }, TIMEOUT);
  afterAll(() => cleanUp.disposeAsync(), TIMEOUT);

  const target = (path: string) => ({
    url: config.server + path,
    tls: { ca: config.ca, cert: config.cert, key: config.key },
  });
  const firstChunk = async (body: AsyncIterable<Uint8Array>): Promise<string> =>
    Buffer.from((await body[Symbol.asyncIterator]().next()).value).toString();

  async function stream(path: string, expected: string, open: DisposableStack): Promise<void> {
    const { url, tls } = target(path);
    const { signal } = open.adopt(new AbortController(), (abort) => abort.abort());
    expect(
      await firstChunk((await directFetch(url, { tls, signal, duration: "long" })).body!),
    ).toContain(expected);
  }

  async function session(path: string, stdin: boolean, open: DisposableStack) {
    const streams = { stdin, stdout: true, stderr: false, tty: false };
    return open.adopt(
      await dialExec(target(`${POD}/${path}stdout=true&stdin=${stdin}`), streams),
      (command) => command.close(),
    );
  }

  async function openAll(openOne: () => Promise<unknown>): Promise<void> {
    for (let i = 0; i < COUNT; i += OPENING)
      await Promise.all(Array.from({ length: OPENING }, openOne));
  }

  /**
   * Through a webhook, to the kubelet, to a pod, to an aggregated API, and from the kubelet to the
   * runtime and back.
   */
  async function expectOthersAnswered(): Promise<void> {
    await api.create(inDefault, { metadata: { name: crypto.randomUUID() } });
    expect(await api.raw(`${POD}/log`)).toStartWith("open");
    for (const path of [`${POD}:${port}/proxy/`, "/apis/example.com/v1"])
      expect(await api.raw(path)).toHaveProperty("kind");
    const spec = {
      restartPolicy: "Never",
      containers: [{ name: "c", image: BOX, command: ["true"] }],
    };
    const [of, name] = [{ ...pods, namespace: "default" }, crypto.randomUUID()];
    await api.create(of, { metadata: { name }, spec });
    await until(
      "a new pod to run",
      async () => (await api.get<core.Pod>({ ...of, name })).status?.phase === "Succeeded",
    );
  }

  test.each<[string, (open: DisposableStack) => Promise<void>]>([
    ["watches", (open) => stream("/api/v1/namespaces?watch=true", "ADDED", open)],
    ["followed logs", (open) => stream(`${POD}/log?follow=true`, "open", open)],
    ["proxied responses", (open) => stream(`${POD}:${port}/proxy/streams`, "open", open)],
    [
      "watches of an aggregated API",
      (open) => stream("/apis/example.com/v1/streams?watch=true", "open", open),
    ],
    [
      "port forwards",
      async (open) => {
        const connection = await open
          .adopt(await dialPortForward(target(`${POD}/portforward`)), (forward) => forward.close())
          .connect(port);
        await connection.write(Buffer.from("GET /streams HTTP/1.1\r\nHost: box\r\n\r\n"));
        expect(await firstChunk(connection.readable)).toStartWith("HTTP/1.1 200");
      },
    ],
  ])(
    "%s work",
    async (_, openOne) => {
      using open = new DisposableStack();
      await openAll(() => openOne(open));
      await expectOthersAnswered();
    },
    TIMEOUT,
  );

  test(
    "attached sessions all get the output",
    async () => {
      using open = new DisposableStack();
      const outputs: string[] = [];
      await openAll(
        async () =>
          void firstChunk((await session("attach?", false, open)).stdout!).then(
            (text) => outputs.push(text),
            String,
          ),
      );
      const { stdin } = await session("attach?", true, open);
      await until("all to have output", async () => {
        await stdin!.write(Buffer.from("echo\n"));
        return outputs.length === COUNT;
      });
      await expectOthersAnswered();
    },
    TIMEOUT,
  );

  test(
    "exec sessions work up to the node's limit, and are refused beyond it",
    async () => {
      using open = new DisposableStack();
      const exec = async (stack: DisposableStack): Promise<string> =>
        firstChunk(
          (await session("exec?command=sh&command=-c&command=echo+open%3Bexec+cat&", true, stack))
            .stdout!,
        );
      const outcomes: unknown[] = [];
      await openAll(async () =>
        outcomes.push(
          await exec(open).catch((error) =>
            error instanceof UpgradeRefused ? error.status : error,
          ),
        ),
      );
      expect(outcomes).toEqual([
        ...Array(MAX_EXECS).fill("open\n"),
        ...Array(COUNT - MAX_EXECS).fill(429),
      ]);
      await expectOthersAnswered();
      open.dispose();
      using later = new DisposableStack();
      await until("exec to work again", () => exec(later));
    },
    TIMEOUT,
  );

  test(
    "writes all reach a webhook that holds them",
    async () => {
      const { url, tls } = target("/api/v1/namespaces/default/configmaps");
      const headers = { "content-type": "application/json" };
      const writes: Promise<string>[] = [];
      await openAll(async () => {
        const body = JSON.stringify({ metadata: { name: `held-${writes.length}` } });
        writes.push(
          directFetch(url, { method: "POST", headers, body, tls }).then((response) =>
            response.text(),
          ),
        );
        await until("the reviews to arrive", () => heldReviews.length === writes.length);
      });
      await expectOthersAnswered();
      for (const release of heldReviews) release();
      // On a busy machine, the first reach the webhook's timeout.
      for (const response of await Promise.all(writes))
        expect(response).toMatch(/"kind":"ConfigMap"|context deadline exceeded/);
    },
    TIMEOUT,
  );
});
