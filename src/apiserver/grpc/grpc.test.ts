// Tests the cluster API over gRPC, gRPC-Web and Connect, with third-party clients.
//
// @integration

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { dirname, join } from "node:path";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { ConnectError, createClient as createWebClient } from "@connectrpc/connect";
import { createConnectTransport, createGrpcWebTransport } from "@connectrpc/connect-web";
import * as grpc from "@grpc/grpc-js";
import { builtinSchema, encodeMessage } from "../../api/codec/protobuf.ts";
import { Client, connect, exec } from "../../client/mod.ts";
import { connectServices, type Services, servicesOf } from "../../client/services.ts";
import {
  Encoding,
  type ExecRequestSchema,
  type ExecResponse,
  Objects,
  Pods,
  WatchEvent_Type as Type,
  type WatchEvent,
} from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { Code, type RpcError } from "../../rpc/model/types.ts";
import { grpcJsClient } from "../../rpc/testing/grpc-js.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { lacks } from "../../testing/needs.ts";
import { eventually, until, untilTrue } from "../../testing/until.ts";
import { send } from "../testing/raw-requests.ts";
import { startKubelet } from "./testing/kubelet.ts";

const text = (bytes: Uint8Array | undefined) => new TextDecoder().decode(bytes);
const inDefault = (kind: string, name: string) => ({
  apiVersion: "v1",
  kind,
  namespace: "default",
  name,
});
const configMap = (name: string, data: Record<string, string>) =>
  ({
    case: "json",
    value: JSON.stringify({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name, namespace: "default" },
      data,
    }),
  }) as const;

let s: TestApiServer;
let kubelet: AsyncDisposable;
let cluster: Services;

beforeAll(async () => {
  s = await startApiServer({ tokens: [{ token: "ann-1", user: "ann", groups: ["team"] }] });
  kubelet = await startKubelet(s);
  cluster = await connectServices({ kubeconfig: s.kubeconfig });
});
afterAll(async () => {
  cluster?.[Symbol.dispose]();
  await kubelet?.[Symbol.asyncDispose]();
  await s?.[Symbol.asyncDispose]();
});

/** Collects a command's output and exit status. */
function collectOutput(answers: readonly ExecResponse[]) {
  const all = (name: "stdout" | "stderr") =>
    answers.map(({ response: r }) => (r.case === name ? text(r.value) : "")).join("");
  return [all("stdout"), all("stderr"), answers.at(-1)?.response];
}
const ended = { case: "exitCode", value: 7 } as const;

const refused = async (call: Promise<unknown>): Promise<[Code, string]> => {
  const error = (await call.then(
    () => undefined,
    (e) => e,
  )) as RpcError;
  return [error?.code, error?.message];
};

test("grpc-js applies, lists, watches, deletes, and runs a command", async () => {
  const tls = grpc.credentials.createSsl(
    Buffer.from(s.ca),
    Buffer.from(s.admin.key),
    Buffer.from(s.admin.cert),
  );
  const address = `localhost:${new URL(s.server).port}`;
  // biome-ignore lint/suspicious/noExplicitAny: grpc-js makes its methods at run time.
  const objects = grpcJsClient(Objects, address, tls) as any;
  // biome-ignore lint/suspicious/noExplicitAny: as above.
  const pods = grpcJsClient(Pods, address, tls) as any;
  const call = (method: string, request: object) =>
    // biome-ignore lint/suspicious/noExplicitAny: any message.
    new Promise<any>((resolve, reject) =>
      objects[method](request, (error: Error | null, answer: unknown) =>
        error ? reject(error) : resolve(answer),
      ),
    );
  const kind = { apiVersion: "v1", kind: "ConfigMap", namespace: "default" };
  await call("apply", { object: { content: configMap("js", { a: "1" }) }, fieldManager: "js" });
  const { items, resourceVersion } = await call("list", kind);
  expect(
    items.map((o: { content: { value: string } }) => JSON.parse(o.content.value).data),
  ).toEqual([{ a: "1" }]);
  const watch = objects.watch({ ...kind, resourceVersion });
  const deleted = call("delete", { ...kind, name: "js" });
  const events: WatchEvent[] = [];
  for await (const event of watch) {
    events.push(event);
    break;
  }
  watch.cancel();
  expect([events[0]?.type, (await deleted).pending]).toEqual([Type.DELETED, false]);

  const exec = pods.exec();
  exec.write({
    request: {
      case: "start",
      value: { namespace: "default", pod: "p", command: ["echo", "a b"], stdin: true },
    },
  });
  exec.write({ request: { case: "stdin", value: Buffer.from("typed") } });
  exec.end();
  expect(collectOutput(await Array.fromAsync(exec as AsyncIterable<ExecResponse>))).toEqual([
    "got typed",
    "ran echo a b\n",
    ended,
  ]);
  objects.close();
  pods.close();
});

test("the example for Bun runs a command in a pod", async () => {
  const child = Bun.spawn(
    [
      process.execPath,
      join(import.meta.dirname, "../../../examples/grpc/run.ts"),
      "p",
      "echo",
      "a",
    ],
    {
      env: { ...process.env, KUBECONFIG: s.kubeconfig },
      stderr: "pipe",
    },
  );
  expect([await new Response(child.stderr).text(), await child.exited]).toEqual([
    "ran echo a\n",
    7,
  ]);
});

const withTls = (url: RequestInfo | URL, init?: RequestInit) =>
  fetch(url, { ...init, tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key } } as RequestInit);

for (const [name, make] of [
  ["gRPC-Web", () => createGrpcWebTransport({ baseUrl: s.server, fetch: withTls as typeof fetch })],
  ["Connect", () => createConnectTransport({ baseUrl: s.server, fetch: withTls as typeof fetch })],
] as const)
  test(`a client of ${name} reads objects and logs, runs a command, and receives errors`, async () => {
    const objects = createWebClient(Objects, make());
    const pods = createWebClient(Pods, make());
    const pod = await objects.get(inDefault("Pod", "p"), {
      headers: { "user-agent": "Mozilla/5.0" },
    });
    expect(pod.content.value).not.toContain("\n");
    expect(JSON.parse(pod.content.value as string).spec.nodeName).toBe("n");
    const log = await Array.fromAsync(pods.logs({ namespace: "default", pod: "p" }));
    expect(log.map(({ data }) => text(data)).join("")).toBe("first\nsecond\n");
    const command = { namespace: "default", pod: "p", command: ["sh"] };
    expect(
      collectOutput(await Array.fromAsync(pods.run({ command, stdin: Buffer.from("x") }))),
    ).toEqual(["got x", "ran sh\n", ended]);
    const error = ConnectError.from(await objects.get(inDefault("Pod", "q")).catch((e) => e));
    expect([error.code, error.rawMessage]).toEqual([Code.NotFound as number, 'pods "q" not found']);
  });

describe("a call", () => {
  test("has the caller's permissions, by certificate, token or impersonation, and no others", async () => {
    const role = {
      metadata: { name: "reader", namespace: "default" },
      rules: [{ apiGroups: [""], resources: ["pods"], verbs: ["get"] }],
    };
    await s.call("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles", role);
    await s.call("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", {
      metadata: { name: "reader" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "reader" },
      subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "Group", name: "team" }],
    });
    const pod = inDefault("Pod", "p");
    using bob = await connectServices({ kubeconfig: await s.kubeconfigFor("bob", "team") });
    expect((await bob.objects.get(pod)).kind).toBe("Pod");
    const noList =
      'pods is forbidden: User "bob" cannot list resource "pods" in API group "" in the namespace "default"';
    expect(await refused(bob.objects.list({ ...pod }))).toEqual([Code.PermissionDenied, noList]);
    const command = { namespace: "default", pod: "p", command: ["sh"] };
    const [code, message] = await refused(Array.fromAsync(bob.pods.run({ command })));
    expect([code, message]).toEqual([
      Code.PermissionDenied,
      expect.stringContaining('User "bob" cannot create resource "pods/exec"'),
    ]);

    const web = (headers: Record<string, string>) => {
      const plain = ((url: string, init?: RequestInit) =>
        fetch(url, { ...init, tls: { ca: s.ca } } as RequestInit)) as typeof fetch;
      return createWebClient(
        Objects,
        createConnectTransport({ baseUrl: s.server, fetch: plain }),
      ).get(pod, { headers });
    };
    expect((await web({ authorization: "Bearer ann-1" })).kind).toBe("Pod");
    expect((await refused(web({ authorization: "Bearer ann-2" })))[0]).toBe(Code.Unauthenticated);
    expect((await refused(web({})))[0]).toBe(Code.PermissionDenied);
    expect(
      (await refused(cluster.objects.get(pod, { headers: { "impersonate-user": "eve" } })))[0],
    ).toBe(Code.PermissionDenied);
    const asTeam = { "impersonate-user": "eve", "impersonate-group": "team" };
    expect((await cluster.objects.get(pod, { headers: asTeam })).kind).toBe("Pod");
  });

  test("sends and receives objects as protobuf, and as JSON without losing precision", async () => {
    const page = await cluster.objects.list({
      apiVersion: "v1",
      kind: "Namespace",
      limit: 1n,
      encoding: Encoding.PROTOBUF,
    });
    expect([page.items.length, page.continue === ""]).toEqual([1, false]);
    const rest = await cluster.objects.list({
      apiVersion: "v1",
      kind: "Namespace",
      continue: page.continue,
    });
    expect(rest.items.length).toBeGreaterThan(1);
    const first = await cluster.objects.apply({
      object: { content: configMap("form", { a: "1" }) },
      fieldManager: "t",
      encoding: Encoding.PROTOBUF,
    });
    // The metadata of a written object includes the fields that only the server sets.
    expect(
      (await refused(cluster.objects.apply({ object: first, fieldManager: "t" })))[1],
    ).toContain("managedFields");

    const value = encodeMessage(builtinSchema({ apiVersion: "v1", kind: "ConfigMap" })!, {
      metadata: { name: "binary", namespace: "default" },
      data: { a: "2" },
    });
    const binary = {
      apiVersion: "v1",
      kind: "ConfigMap",
      content: { case: "protobuf", value },
    } as const;
    const second = await cluster.objects.apply({ object: binary, fieldManager: "t" });
    expect(JSON.parse(second.content.value as string).data).toEqual({ a: "2" });

    await s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
      metadata: { name: "marks.example.com" },
      spec: {
        group: "example.com",
        scope: "Cluster",
        names: { plural: "marks", kind: "Mark" },
        versions: [
          {
            name: "v1",
            served: true,
            storage: true,
            schema: {
              openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
            },
          },
        ],
      },
    });
    const mark = { apiVersion: "example.com/v1", kind: "Mark" };
    const json = '{"metadata":{"name":"m"},"at":9007199254740993}';
    const applied = await cluster.objects.apply({
      object: { ...mark, content: { case: "json", value: json } },
      fieldManager: "t",
    });
    expect(applied.content.value).toContain('"at":9007199254740993');
    const { items } = await cluster.objects.list(mark);
    expect(items.map(({ content }) => content.value)).toEqual([
      expect.stringContaining('"at":9007199254740993'),
    ]);
    expect(
      (await refused(cluster.objects.get({ ...mark, name: "m", encoding: Encoding.PROTOBUF })))[0],
    ).toBe(Code.Unimplemented);
  });

  test("is cleaned up when its client disconnects or the server stops", async () => {
    const longRunningCount = async () => {
      const { body } = await s.api
        .transport({ name: "a", groups: ["system:masters"] })
        .raw("/metrics")
        .then((text) => ({ body: String(text) }));
      return [
        ...body.matchAll(
          /^apiserver_longrunning_requests\{.*verb="(?:WATCH|CONNECT)".*\} (\d+)$/gm,
        ),
      ].map(([, n]) => n);
    };
    const nobodyLeft = async () => {
      await untilTrue(async () => (await longRunningCount()).every((n) => n === "0"));
    };
    const pod = { apiVersion: "v1", kind: "Pod" };
    for await (const _ of cluster.objects.watch(pod)) break;
    const start = {
      case: "start" as const,
      value: { namespace: "default", pod: "p", command: ["cat"], stdin: true },
    };
    const forever = async function* (): AsyncGenerator<MessageInitShape<typeof ExecRequestSchema>> {
      yield { request: start };
      yield { request: { case: "stdin", value: Buffer.from("x") } as const };
      await new Promise(() => {});
    };
    for await (const _ of cluster.pods.exec(forever())) break;
    await nobodyLeft();

    await using other = await startApiServer();
    using services = await connectServices({ kubeconfig: other.kubeconfig });
    let seen = 0;
    for await (const _ of services.objects.watch({ apiVersion: "v1", kind: "Namespace" }))
      if (++seen === 1) void other.api.stop();
    expect(seen).toBeGreaterThan(0);
  });

  test("that times out gets an error, and releases its seat once its handler has ended", async () => {
    const webhook = Promise.withResolvers<void>();
    const key = await s.pki.leaf({ name: "hook", commonName: "hook", hosts: ["127.0.0.1"] });
    const hook = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: key,
      fetch: () => webhook.promise.then(() => new Response("{}")),
    });
    await using slow = await startApiServer({
      requestTimeout: 300,
      maxMutatingRequestsInFlight: 1,
      maxRequestsInFlight: 1,
      fairness: false,
    });
    using services = await connectServices({ kubeconfig: slow.kubeconfig });
    const configure = () =>
      slow.call("POST", "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", {
        metadata: { name: "slow" },
        webhooks: [
          {
            name: "slow.example.com",
            clientConfig: {
              url: `https://127.0.0.1:${hook.port}/`,
              caBundle: Buffer.from(s.ca).toString("base64"),
            },
            rules: [
              {
                apiGroups: [""],
                apiVersions: ["v1"],
                operations: ["*"],
                resources: ["configmaps"],
              },
            ],
            admissionReviewVersions: ["v1"],
            sideEffects: "None",
          },
        ],
      });
    // This request has the short timeout too.
    await until("the webhook to be configured", async () => (await configure()).code === 409);
    const apply = (name: string) =>
      services.objects.apply({ object: { content: configMap(name, {}) }, fieldManager: "t" });
    expect((await refused(apply("a")))[0]).toBe(Code.DeadlineExceeded);
    webhook.resolve();
    await eventually(async () =>
      expect((await send(slow, { method: "GET", path: "/metrics" })).text).toContain(
        'apiserver_current_inflight_requests{request_kind="mutating"} 0',
      ),
    );
    // By then the call is denied by the webhook, and not because all seats are taken.
    await eventually(async () => expect((await refused(apply("a")))[0]).toBe(Code.Internal));
    await hook.stop(true);
  });

  test("that is invalid is rejected with a message", async () => {
    const { objects, pods } = cluster;
    const cases: [Promise<unknown>, string][] = [
      [
        objects.get({ apiVersion: "v1", kind: "Pots", name: "p" }),
        'no kind "Pots" is served in "v1"',
      ],
      [
        objects.get({ apiVersion: "v1", kind: "Pod", name: "p" }),
        'the namespace of the Pod "p" is missing',
      ],
      [
        objects.get({ apiVersion: "v1", kind: "Pod", namespace: "default" }),
        "the name of the Pod is missing",
      ],
      [
        objects.get({ apiVersion: "v1", kind: "Node", namespace: "default", name: "n" }),
        "a Node is cluster-scoped: omit the namespace",
      ],
      [
        objects.list({ apiVersion: "v1", kind: "Pod", encoding: 9 as Encoding }),
        "unknown encoding 9",
      ],
      [objects.get(inDefault("Pod", "p/exec")), "may not contain '/'"],
      [objects.apply({}), "the object is missing"],
      [
        objects.apply({ object: { content: { case: "json", value: "{" } } }),
        "failed to parse the object's JSON",
      ],
      [
        objects.apply({ object: { kind: "Pod", content: configMap("x", {}) } }),
        `the object's kind is "Pod", and "ConfigMap" in its JSON`,
      ],
      [objects.apply({ object: { content: configMap("x", {}) } }), "fieldManager: Required value"],
      [
        Array.fromAsync(pods.run({ command: { namespace: "default", pod: "p" } })),
        "the command is missing",
      ],
      [
        Array.fromAsync(pods.exec((async function* () {})())),
        "the first request must start a command",
      ],
    ];
    for (const [call, message] of cases)
      expect(await refused(call)).toEqual([Code.InvalidArgument, expect.stringContaining(message)]);
  });
});

test("a caller without credentials gets the same code for a kind that is served and one that is not", async () => {
  using nobody = servicesOf({ server: s.server, ca: s.ca, token: "wrong" });
  for (const kind of ["Pod", "Pots"])
    expect((await refused(nobody.objects.get(inDefault(kind, "p"))))[0]).toBe(Code.Unauthenticated);
});

test.skipIf(lacks("kubectl"))(
  "a default kubectl proxy passes reads, but no command, Secret or token",
  async () => {
    const env = { ...process.env, KUBECONFIG: s.kubeconfig, HOME: dirname(s.kubeconfig) };
    await using proxy = Bun.spawn(["kubectl", "proxy", "--port=0"], { env });
    const [address] = /127\.0\.0\.1:\d+/.exec(text((await proxy.stdout.getReader().read()).value))!;
    const command = { namespace: "default", pod: "p", command: ["echo"] };
    for (const createTransport of [createConnectTransport, createGrpcWebTransport]) {
      const transport = createTransport({ baseUrl: `http://${address}` });
      expect((await createWebClient(Objects, transport).get(inDefault("Pod", "p"))).kind).toBe(
        "Pod",
      );
      const objects = createWebClient(Objects, transport);
      const secret = inDefault("Secret", "s");
      const all = { apiVersion: "v1", resource: "secrets" };
      const content = { case: "json", value: "{}" } as const;
      for (const call of [
        () => objects.get(secret),
        () => objects.list(all),
        () => Array.fromAsync(objects.watch(all)),
        () => objects.delete(secret),
        () => objects.deleteCollection({ selection: { ...all, namespace: "default" } }),
        () => objects.patch({ ...secret, patch: "{}" }),
        () =>
          objects.create({
            ...inDefault("ServiceAccount", "default"),
            subresource: "token",
            object: { content },
          }),
      ])
        expect(await refused(call())).toEqual([
          Code.PermissionDenied,
          expect.stringContaining("grpc-secrets-through-proxy=true"),
        ]);
      for (const connection of ["keep-alive", "x-forwarded-for"]) {
        const run = Array.fromAsync(
          createWebClient(Pods, transport).run({ command }, { headers: { connection } }),
        );
        expect(await refused(run)).toEqual([
          Code.PermissionDenied,
          expect.stringContaining("grpc-exec-through-proxy=true"),
        ]);
      }
    }
  },
);

test("exec works over REST, and it and Secrets behind a proxy only with the caller's own token", async () => {
  using admin = await Client.connect("test", { kubeconfig: s.kubeconfig });
  const result = { stdout: "got x", stderr: "ran echo a\n", exitCode: 7 };
  const run = (client: Client) => exec(client, "p", ["echo", "a"], { stdin: "x" });
  expect(await run(admin)).toEqual(result);
  await expect(exec(admin, "absent", ["echo"])).rejects.toMatchObject({ reason: "NotFound" });

  await admin.apply("rbac.authorization.k8s.io/v1/RoleBinding", {
    metadata: { name: "runner" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "ServiceAccount", name: "default" }],
  });
  const { token } = (await admin.in("v1/ServiceAccount").subresource("token").create("default"))
    .status!;
  const behindProxy = (
    ownToken: string | undefined,
    proxyToken?: string,
    keyPair?: object,
  ): Client =>
    connect({
      baseUrl: s.server,
      token: ownToken,
      fetch(request) {
        request.headers.set("x-forwarded-for", "192.0.2.1");
        if (proxyToken) request.headers.set("authorization", `Bearer ${proxyToken}`);
        return fetch(request, { tls: { ca: s.ca, ...keyPair } });
      },
    });
  await admin.apply("v1/Secret", { metadata: { name: "guarded" }, stringData: { k: "v" } });
  const secrets = { group: "", version: "v1", resource: "secrets", namespace: "default" };
  const list = async ({ transport }: Client) => (await transport.list(secrets)).items;
  const watch = async ({ transport }: Client) => {
    for await (const { object } of transport.watch(secrets, {}, new AbortController().signal))
      return [object];
  };
  expect(await run(behindProxy(token))).toEqual(result);
  for (const read of [list, watch])
    expect(await read(behindProxy(token))).toMatchObject([{ data: { k: btoa("v") } }]);
  const { cert, key } = s.pki.leaf({
    name: "proxy",
    commonName: "admin",
    organizations: ["system:masters"],
  });
  for (const call of [run, list, watch]) {
    await expect(call(behindProxy(undefined, token))).rejects.toMatchObject({
      code: 403,
      reason: "Forbidden",
      message: expect.stringContaining("a proxy's credentials"),
    });
    await expect(call(behindProxy("guessed", token))).rejects.toMatchObject({ code: 401 });
    await expect(call(behindProxy("guessed", undefined, { cert, key }))).rejects.toThrow(
      "a proxy's credentials",
    );
  }
});
