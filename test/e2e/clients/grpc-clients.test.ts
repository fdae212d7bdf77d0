// gRPC clients without kubun's code: grpcurl by reflection, and Google's grpc-web in a page of
// another origin.
//
// @peers grpc-web grpcurl
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { type BrowserPage, openPage } from "../../../src/testing/browser.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { ok, program, run, TestCluster, until } from "../support/cluster.ts";
import { grpcWeb, kubectlOnPath } from "../support/tools.ts";

let cluster: TestCluster;
let token: string;
beforeAll(async () => {
  cluster = await TestCluster.up([
    "--control-plane-only",
    "--apiserver-arg=cors-allowed-origins=//localhost(:|$)",
  ]);
  for (const object of [
    "namespace page",
    "serviceaccount page",
    "rolebinding page --clusterrole=edit --serviceaccount=page:page",
    "configmap first",
  ])
    await cluster.kubectl(["-n", "page", "create", ...object.split(" ")]);
  token = (await cluster.kubectl(["-n", "page", "create", "token", "page"])).trim();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

describe.skipIf(lacks("grpcurl"))("grpcurl", () => {
  test("lists, describes and calls the API server's services, for an authenticated user only", async () => {
    const address = new URL(cluster.state.server).host;
    const anonymous = ["grpcurl", "-cacert", join(cluster.dataDir, "pki/ca.crt")];
    const user = [...anonymous, "-H", `authorization: Bearer ${token}`];
    expect(await ok([...user, address, "list"])).toContain("kubun.cluster.v1.Objects\n");
    await ok([
      ...user,
      "-proto-out-dir",
      cluster.dir,
      address,
      "describe",
      "kubun.cluster.v1.Objects",
    ]);
    expect(await Bun.file(join(cluster.dir, "kubun/cluster/v1/cluster.proto")).text()).toContain(
      "rpc Watch",
    );
    const request = JSON.stringify({
      apiVersion: "v1",
      kind: "ConfigMap",
      namespace: "page",
      name: "first",
    });
    expect(await ok([...user, "-d", request, address, "kubun.cluster.v1.Objects/Get"])).toContain(
      "first",
    );
    expect((await run([...anonymous, address, "list"])).stderr).toContain("PermissionDenied");
    expect(
      (await run([...anonymous, "-H", "authorization: Bearer wrong", address, "list"])).stderr,
    ).toContain("Unauthenticated");
  });

  test("does the same with kubun etcd, which asks for a user once authentication is on", async () => {
    const [address, peer] = freePorts(2).map((port) => `127.0.0.1:${port}`) as [string, string];
    const urls = [
      `--listen-client-urls=http://${address}`,
      `--advertise-client-urls=http://${address}`,
      `--listen-peer-urls=http://${peer}`,
    ];
    await using _ = Bun.spawn(
      [...program, "etcd", `--data-dir=${join(cluster.dir, "etcd")}`, ...urls],
      { stderr: "ignore" },
    );
    const grpcurl = (...args: string[]) => ok(["grpcurl", "-plaintext", ...args]);
    expect(await until("etcd", () => grpcurl(address, "list"))).toContain("etcdserverpb.KV\n");
    expect(await grpcurl(address, "describe")).toContain("rpc Range");
    const root = JSON.stringify({ name: "root", password: "secret" });
    const calls = {
      UserAdd: root,
      UserGrantRole: JSON.stringify({ user: "root", role: "root" }),
      AuthEnable: "{}",
    };
    for (const [method, request] of Object.entries(calls))
      await grpcurl("-d", request, address, `etcdserverpb.Auth/${method}`);
    await expect(grpcurl(address, "list")).rejects.toThrow("user name is empty");
    const login = await (
      await fetch(`http://${address}/v3/auth/authenticate`, { method: "POST", body: root })
    ).json();
    expect(await grpcurl("-H", `token: ${login.token}`, address, "list")).toContain(
      "etcdserverpb.KV\n",
    );
  });
});

describe.skipIf(lacks("chromium"))("Google's grpc-web client in Chromium", () => {
  const resources = new AsyncDisposableStack();
  let page: BrowserPage;
  const call = (name: string, ...args: string[]) =>
    page.evaluate(`import("/page.js").then((m) => m.${name}(...${JSON.stringify(args)}))`);

  beforeAll(async () => {
    const { outputs } = await Bun.build({
      entrypoints: [join(import.meta.dir, "../support/grpc-web-page.js")],
      plugins: [
        {
          name: "grpc-web",
          setup: (build) =>
            void build.onResolve({ filter: /^grpc-web$/ }, () => ({ path: grpcWeb() })),
        },
      ],
    });
    const routes = {
      "/": () => new Response("loaded;"),
      "/page.js": () => new Response(outputs[0]),
    };
    const { port } = resources.use(Bun.serve({ hostname: "127.0.0.1", port: 0, routes }));
    page = resources.use(await openPage(`http://localhost:${port}/`));
    await page.until(`document.body?.innerText.includes("loaded")`);
  });
  afterAll(() => resources.disposeAsync());

  test("lists and watches from an allowed origin, reads errors, and the page can use REST", async () => {
    const { server } = cluster.state;
    for (const format of ["text", "binary"])
      expect(await call("list", server, token, format)).toContain("first");
    expect(await call("list", server, "wrong", "text")).toEqual({ code: 16 });
    await call("watch", server, token);
    await page.until(`document.body.innerText.includes("ADDED first;")`);
    const headers = {
      authorization: `Bearer ${token}`,
      "content-type": "application/merge-patch+json",
    };
    const patch = JSON.stringify({ method: "PATCH", headers, body: '{"data":{"a":"1"}}' });
    expect(
      await page.evaluate(
        `fetch("${server}/api/v1/namespaces/page/configmaps/first", ${patch}).then((r) => r.status)`,
      ),
    ).toEqual(200);
    await page.until(`document.body.innerText.includes("MODIFIED first;")`);
  });

  test("lists through kubectl proxy", async () => {
    await using proxy = Bun.spawn([kubectlOnPath(), "proxy", "--port=0"], {
      env: { ...process.env, ...cluster.env() },
    });
    const [address] = /127\.0\.0\.1:\d+/.exec(
      new TextDecoder().decode((await proxy.stdout.getReader().read()).value),
    )!;
    expect(await call("list", `http://${address}`, token, "text")).toContain("first");
  });

  test("is blocked on another origin", async () => {
    await page.evaluate(`void (location.hostname = "127.0.0.1")`);
    await page.until(`location.hostname === "127.0.0.1" && document.readyState === "complete"`);
    expect(await call("list", cluster.state.server, token, "text")).toEqual({ code: 2 });
  });
});
