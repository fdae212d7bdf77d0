// The typed client behind proxies with their default settings, in front of three API servers.
//
// @long
// @reads src/client/ src/rpc/web/ src/apiserver/grpc/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { applyManifests, Client, connect, exec, waitFor } from "../../../src/client/mod.ts";
import { Objects, Pods } from "../../../src/rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { openPage } from "../../../src/testing/browser.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { installWebPackage } from "../../../src/testing/web-package.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

const PAGE = `
import { connect } from "kubun/client";
const client = connect({ baseUrl: location.origin, token: location.hash.slice(1) });
const maps = client.in("v1/ConfigMap", "default");
const informers = [];
let log = "";
async function follow() {
  try {
    log = "";
    for await (const text of client.logs("quiet", { follow: true })) log += text;
  } catch {}
  setTimeout(follow, 500);
}
follow();
window.addInformer = (name) => informers[informers.push(maps.informer({ fieldSelector: "metadata.name=" + name })) - 1].synced;
window.write = (name, value) => client.apply("v1/ConfigMap", { metadata: { name }, data: { value } });
window.state = () => ({ log, values: informers.map(({ lister }) => lister.list()[0]?.data.value) });
`;

const MANIFESTS = `
  apiVersion: v1
  kind: Pod
  metadata: {name: quiet}
  spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: "${BOX}", command: [sleep, "9999"]}]}
  ---
  apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: page}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
  subjects: [{kind: ServiceAccount, name: default}]
`;

/** Longer than nginx's default of 60 s, and the 50 s of HAProxy's usual configuration. */
const SILENT_SECONDS = 130;
const FAILOVER = { productDelay: 60_000 };

describe.skipIf(lacks("chromium", "nginx", "haproxy"))("behind a proxy", () => {
  const resources = new AsyncDisposableStack();
  let cluster: TestCluster;
  let admin: Client;
  let token: string;
  let nginx: string;

  async function startProxy(
    command: string[],
    config: (address: string) => string,
  ): Promise<string> {
    const address = `127.0.0.1:${freePort()}`;
    const file = join(cluster.dir, `${command[0]}.conf`);
    writeFileSync(file, `${config(address)}\n`);
    resources.use(Bun.spawn([...command, file], { stderr: "ignore" }));
    await until(command[0]!, () => fetch(`http://${address}`));
    return `http://${address}`;
  }

  const print = (line: string) => exec(admin, "quiet", ["sh", "-c", `echo ${line} >/proc/1/fd/1`]);

  beforeAll(async () => {
    cluster = resources.use(await TestCluster.up(["--control-planes=3"]));
    const { dir, dataDir, state } = cluster;
    admin = resources.use(
      await Client.connect("test", { kubeconfig: join(dataDir, "admin.kubeconfig") }),
    );
    await buildBox(cluster);
    await applyManifests(admin, MANIFESTS);
    await waitFor(admin, "v1/Pod", "quiet", "Ready", { timeout: 120_000 });
    token = (await cluster.kubectl(["create", "token", "default"])).trim();
    await installWebPackage(dir);
    writeFileSync(join(dir, "page.js"), PAGE);
    await Bun.build({ entrypoints: [join(dir, "page.js")], outdir: join(dir, "site") });
    writeFileSync(join(dir, "site/index.html"), '<script type="module" src="page.js"></script>');
    nginx = await startProxy(
      ["nginx", "-e", "stderr", "-c"],
      (address) => `daemon off; master_process off; pid "${dir}/nginx.pid"; events {}
        http { access_log off; types { text/html html; text/javascript js; }
          server { listen ${address}; root "${dir}/site"; location /kubun. { proxy_pass ${state.server}; } } }`,
    );
  }, 300_000);
  afterAll(() => resources.disposeAsync());

  test("a page with 30 informers and a log stays right while each API server is killed", async () => {
    await using page = await openPage(`${nginx}/#${token}`);
    await page.until("window.state !== undefined");
    const names = Array.from({ length: 30 }, (_, i) => `map${i}`);
    for (const name of names) await page.evaluate(`addInformer("${name}")`);
    const changeAll = async (value: string): Promise<void> => {
      for (const name of names)
        await until("a write", () => page.evaluate(`write("${name}", "${value}")`), FAILOVER);
      await until("a line", () => print(value), FAILOVER);
      await eventually(async () => {
        const log = await cluster.kubectl(["logs", "quiet"]);
        expect(log).toEndWith(`${value}\n`);
        expect(await page.evaluate("state()")).toEqual({ log, values: names.map(() => value) });
      }, FAILOVER);
    };
    const healthyServers = async (): Promise<number[] | false> => {
      const { stdout } = await cluster.kubun([
        "status",
        `--data-dir=${cluster.dataDir}`,
        "-o",
        "json",
      ]);
      const { components } = JSON.parse(stdout) as {
        components: { name: string; healthy: boolean; pid: number }[];
      };
      const servers = components.filter(
        ({ name, healthy }) => name.includes("kube-apiserver") && healthy,
      );
      return servers.length === 3 && servers.map(({ pid }) => pid);
    };
    await changeAll("first");
    for (const index of [0, 1, 2]) {
      const pids = await until("three API servers", healthyServers, FAILOVER);
      process.kill(pids[index]!, "SIGKILL");
      await changeAll(`after-${index}`);
    }
    await until("three API servers", healthyServers, FAILOVER);
  }, 600_000);

  test("every stream outlasts minutes of silence, and a client that does not ask gets no heartbeat", async () => {
    const { server } = cluster.state;
    const haproxy = await startProxy(
      ["haproxy", "-f"],
      (address) => `listen api
        mode http
        bind ${address}
        option forwardfor
        timeout connect 5s
        timeout client 50s
        timeout server 50s
        server api ${new URL(server).host} ssl verify none`,
    );
    const tls = { ca: readFileSync(join(cluster.dataDir, "pki/ca.crt"), "utf8") };
    const direct = (url: string | URL | Request, init?: RequestInit) =>
      fetch(url, { ...init, tls });
    await using bun = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: ({ url, method, headers, body, signal }) =>
        direct(server + new URL(url).pathname, { method, headers, body, signal }),
    });
    const first = async <T>(
      items: AsyncIterable<T>,
      isWanted: (item: T) => unknown = () => true,
    ) => {
      for await (const item of items) if (isWanted(item)) return item;
    };
    const headers = { authorization: `Bearer ${token}` };
    const fieldSelector = "metadata.name=last";
    const results = [nginx, haproxy, bun.url.origin].map(async (baseUrl) => {
      using client = connect({ baseUrl, token });
      const request = {
        apiVersion: "v1",
        kind: "ConfigMap",
        namespace: "default",
        fieldSelector,
        allowWatchBookmarks: false,
        heartbeats: true,
      };
      const generated = createClient(Objects, createGrpcWebTransport({ baseUrl }));
      return await Promise.all([
        first(client.logs("quiet", { follow: true, tailLines: 0 })),
        first(client.in("v1/ConfigMap", "default").watch({ fieldSelector })),
        first(generated.watch(request, { headers }), ({ object }) => object),
        exec(client, "quiet", ["sh", "-c", `sleep ${SILENT_SECONDS}; echo done; exit 3`]),
      ]);
    });
    const older = createClient(
      Pods,
      createGrpcWebTransport({ baseUrl: server, fetch: direct as typeof fetch }),
    );
    const olderChunk = first(
      older.logs({ namespace: "default", pod: "quiet", follow: true, tailLines: 0n }, { headers }),
    );
    await Bun.sleep(SILENT_SECONDS * 1000);
    await print("last");
    await admin.apply("v1/ConfigMap", { metadata: { name: "last" } });
    for (const result of await Promise.all(results))
      expect(result).toMatchObject([
        "last\n",
        { type: "ADDED" },
        { object: { kind: "ConfigMap" } },
        { stdout: "done\n", exitCode: 3 },
      ]);
    expect(new TextDecoder().decode((await olderChunk)?.data)).toBe("last\n");
  }, 300_000);
});
