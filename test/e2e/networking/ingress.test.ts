// The built-in controller for Ingress and Gateway API, as a user of `up` meets it.
//
// @slow-peers oauth2-proxy
// @slow-variants containerd
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { issueCertificate } from "../../../src/platform/crypto/certificate.ts";
import { openPage } from "../../../src/testing/browser.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, run, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

let cluster: TestCluster;
/** Of HTTP on localhost. */
let port: number;

interface Row {
  name: string;
  address: string;
  pid: number;
}

async function gatewayRow(of = cluster): Promise<Row> {
  const { stdout } = await of.kubun(["status", `--data-dir=${of.dataDir}`, "--output=json"]);
  return (JSON.parse(stdout) as { components: Row[] }).components.find(
    ({ name }) => name === "gateway",
  )!;
}

const portIn = ({ address }: Row) =>
  Number(/^http:\/\/NAME\.localhost(?::(\d+))?/.exec(address)![1] ?? 80);
const apply = (yaml: string) => cluster.kubectl(["apply", "-f", "-"], { stdin: yaml });
const curl = (...args: string[]) =>
  run(["curl", "--silent", "--noproxy", "*", "--max-time", "20", ...args]);
const eventsOf = (ingress: string) => cluster.kubectl(["events", `--for=ingress/${ingress}`]);
const addressOf = (name: string) =>
  cluster.kubectl(["get", "ingress", name, "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"]);
const nodeIp = () => cluster.state.podCidr.replace(/\d+\/\d+$/, "1");

/** Creates an Ingress of the class nginx, and a Service of the same name with an ExternalName. */
async function expose(
  name: string,
  rule: string,
  server: { host: string; port: number },
  annotations: readonly string[] = [],
) {
  await cluster.kubectl([
    "create",
    "service",
    "externalname",
    name,
    `--external-name=${server.host}`,
  ]);
  const flags = annotations.map(
    (annotation) => `--annotation=nginx.ingress.kubernetes.io/${annotation}`,
  );
  await cluster.kubectl([
    "create",
    "ingress",
    name,
    "--class=nginx",
    `--rule=${rule.replace("=", `=${name}:${server.port}`)}`,
    ...flags,
  ]);
  await cluster.kubectl([
    "wait",
    "--for=jsonpath={.status.loadBalancer.ingress}",
    `ingress/${name}`,
    "--timeout=100s",
  ]);
}

const answers = (...args: string[]) =>
  until(`${args.at(-1)} answers`, async () =>
    (await curl(...args)).stdout.startsWith("Hello from hello-"),
  );

beforeAll(async () => {
  cluster = await TestCluster.up(["--gateway-api", "--ingress-class=nginx"]);
  await cluster.kubectl(["apply", "-f", join(import.meta.dirname, "../../../examples/hello")]);
  await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=120s"]);
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

test("until an Ingress of its class exists, the gateway has no process, pod or port", async () => {
  await cluster.kubectl([
    "create",
    "ingress",
    "theirs",
    "--class=traefik",
    "--rule=theirs.localhost/*=hello:80",
  ]);
  await cluster.kubectl([
    "wait",
    "--for=condition=Accepted",
    "gatewayclass/kubun",
    "--timeout=100s",
  ]);
  const row = await gatewayRow();
  port = portIn(row);
  expect(row.pid).toBe(cluster.state.pid);
  expect(await cluster.kubectl(["get", "pods", "-n", "kube-system"])).toBe("");
  expect(await ok(["ss", "-Hltn", `sport = :${port}`])).toBe("");
  await until("an Event explains it", async () =>
    (await eventsOf("theirs")).includes("kubun up --name NAME --ingress-class traefik"),
  );
});

test("an Ingress is served on localhost and at the address in its status", async () => {
  await cluster.kubectl([
    "create",
    "ingress",
    "hello",
    "--rule=hello.localhost/*=hello:80",
    "--annotation=nginx.ingress.kubernetes.io/auth-url=x",
  ]);
  const address = await until("the Ingress has an address", () => addressOf("hello"));
  await eventually(async () =>
    expect((await curl("-H", "Host: hello.localhost", `http://127.0.0.1:${port}/`)).stdout).toMatch(
      /^503 .*auth-url/,
    ),
  );
  await cluster.kubectl(["annotate", "ingress", "hello", "nginx.ingress.kubernetes.io/auth-url-"]);
  for (const host of [`127.0.0.1:${port}`, `[::1]:${port}`, address])
    await answers("-H", "Host: hello.localhost", `http://${host}/`);
  await answers("--insecure", "-H", "Host: hello.localhost", `https://${address}/`);
  const ca = `${cluster.dataDir}/pki/localhost/ca.crt`;
  await answers("--cacert", ca, "--connect-to", `::${address}:`, "https://hello.localhost/");
  expect(
    (await curl("-H", "Host: theirs.localhost", `http://127.0.0.1:${port}/`)).stdout,
  ).toStartWith("404");
  expect(await addressOf("theirs")).toBe("");
  await until("the annotation is reported", async () =>
    (await eventsOf("hello")).includes("auth-url"),
  );
});

test("an ExternalName leads to a Service or to another server, but never to the machine's loopback", async () => {
  const asked: string[] = [];
  // The runner gives this file a network namespace of its own.
  const listen = (hostname: string) =>
    Bun.serve({
      hostname,
      port: 0,
      fetch: () => new Response(`${hostname} ${asked.push(hostname)}`),
    });
  await using outside = listen(nodeIp());
  await using local = listen("127.0.0.1");
  await expose("inside", "inside.localhost/*=", {
    host: "hello.default.svc.cluster.local",
    port: 80,
  });
  await expose("outside", "outside.localhost/*=", { host: nodeIp(), port: outside.port! });
  // Only the resolver knows that this is 127.0.0.1.
  await expose("local", "local.localhost/*=", { host: "127.1", port: local.port! });
  const get = async (name: string) =>
    (await curl("-H", `Host: ${name}.localhost`, `http://127.0.0.1:${port}/`)).stdout;
  expect([await get("inside"), await get("outside"), await get("local")]).toEqual([
    expect.stringContaining("Hello from hello-"),
    `${nodeIp()} 1`,
    "502 Bad Gateway\n",
  ]);
  expect(asked).toEqual([nodeIp()]);
});

test("a backend with TLS sees the address of the gateway's pod", async () => {
  const validity = { notBefore: new Date(0), notAfter: new Date(Date.now() + 86_400_000) };
  await using backend = Bun.serve({
    hostname: nodeIp(),
    port: 0,
    tls: issueCertificate({ commonName: "backend", hosts: [nodeIp()], ...validity }),
    fetch: (request, server) => new Response(server.requestIP(request)!.address),
  });
  const server = { host: nodeIp(), port: backend.port! };
  await expose("secure", "secure.localhost/*=", server, ["backend-protocol=HTTPS"]);
  const get = "get pods -n kube-system -l k8s-app=kubun-gateway -o jsonpath={..podIP}";
  const { stdout } = await curl("-H", "Host: secure.localhost", `http://127.0.0.1:${port}/`);
  expect(stdout).toBe(await until("the pod's IP", () => cluster.kubectl(get.split(" "))));
});

test.skipIf(lacks(exhaustive, "oauth2-proxy", "chromium"))(
  "oauth2-proxy guards an app in Chromium",
  async () => {
    await using provider = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      routes: {
        "/login": ({ url }) => {
          const query = new URL(url).searchParams;
          const back = `${query.get("redirect_uri")}?${new URLSearchParams({ code: "code", state: query.get("state")! })}`;
          return new Response(`<a href="${back}">Sign in as Ann</a>`, {
            headers: { "content-type": "text/html" },
          });
        },
        "/token": () => Response.json({ access_token: "token" }),
        "/user": () => Response.json({ email: "ann@example.com" }),
      },
    });
    await using app = Bun.serve({
      hostname: nodeIp(),
      port: 0,
      fetch: ({ url, headers }) => new Response(`${headers.get("x-auth-request-email")} at ${url}`),
    });
    const proxy = { host: nodeIp(), port: freePort() };
    await using _ = Bun.spawn([
      ...[
        "oauth2-proxy",
        "--provider=keycloak",
        "--client-id=app",
        "--client-secret=secret",
        `--cookie-secret=${"c".repeat(32)}`,
      ],
      ...[
        "--email-domain=*",
        "--set-xauthrequest",
        "--reverse-proxy",
        `--http-address=${proxy.host}:${proxy.port}`,
      ],
      ...[
        `--login-url=${provider.url}login`,
        `--redeem-url=${provider.url}token`,
        `--validate-url=${provider.url}user`,
      ],
    ]);
    await expose("oauth2-proxy", "app.localhost/oauth2*=,tls", proxy);
    await expose("app", "app.localhost/*=,tls", { host: nodeIp(), port: app.port! }, [
      "auth-url=https://$host/oauth2/auth",
      "auth-signin=https://$host/oauth2/start?rd=$escaped_request_uri",
      "auth-response-headers=X-Auth-Request-Email",
    ]);
    await until(
      "oauth2-proxy serves",
      async () => (await curl(`http://${proxy.host}:${proxy.port}/ping`)).stdout === "OK",
    );
    await using page = await openPage(`http://app.localhost:${port}/page?a=1&b=2`, {
      args: ["--no-proxy-server"],
    });
    await page.waitForText("Sign in as Ann");
    await page.click("a");
    await page.waitForText("ann@example.com at http://app.localhost/page?a=1&b=2");
  },
);

test("the class nginx is served until its controller is installed", async () => {
  await expose("chart", "chart.localhost/*=,tls", { host: "hello.default.svc", port: 80 });
  const status = async () =>
    (
      await curl(
        "-o/dev/null",
        "-w%{http_code}",
        "-H",
        "Host: chart.localhost",
        `http://127.0.0.1:${port}/`,
      )
    ).stdout;
  expect(await status()).toBe("308");
  await apply(`
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: { name: nginx }
spec: { controller: k8s.io/ingress-nginx }`);
  await until("kubun leaves the Ingress", async () => (await addressOf("chart")) === "");
  await eventually(async () => expect(await status()).not.toBe("308"));
  await cluster.kubectl(["delete", "ingressclass", "nginx"]);
  await answers("-H", "Host: hello.localhost", `http://127.0.0.1:${port}/`);
});

test("a rolling update under load loses no request", async () => {
  const outcomes = new Map<string, number>();
  let isRolling = true;
  const load = async () => {
    while (isRolling) {
      const outcome = await fetch(`http://127.0.0.1:${port}/`, {
        headers: { host: "hello.localhost" },
      }).then((response) => response.text(), String);
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
    }
  };
  const clients = Array.from({ length: 4 }, load);
  try {
    await cluster.kubectl(["rollout", "restart", "deployment/hello"]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=180s"], {
      timeout: 200_000,
    });
    await until(
      "the old pods are gone",
      async () => (await cluster.json<{ items: object[] }>(["get", "pods"])).items.length === 3,
    );
  } finally {
    isRolling = false;
    await Promise.all(clients);
  }
  expect([...outcomes].filter(([text]) => !text.startsWith("Hello from hello-"))).toEqual([]);
  expect(outcomes.size).toBe(6);
});

test("a Gateway has an address of its own, pods reach it and Ingresses as NAME.localhost, and it takes its Service with it", async () => {
  await apply(`
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { name: web }
spec: { gatewayClassName: kubun, listeners: [{ name: http, port: 80, protocol: HTTP }] }
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: web }
spec: { parentRefs: [{ name: web }], hostnames: [web.localhost], rules: [{ backendRefs: [{ name: hello, port: 80 }] }] }`);
  await cluster.kubectl(["wait", "--for=condition=Programmed", "gateway/web", "--timeout=100s"]);
  const address = await cluster.kubectl([
    "get",
    "gateway/web",
    "-o",
    "jsonpath={.status.addresses[0].value}",
  ]);
  for (const host of [address, `127.0.0.1:${port}`])
    await answers("-H", "Host: web.localhost", `http://${host}/`);
  expect((await curl("-H", "Host: hello.localhost", `http://${address}/`)).stdout).toStartWith(
    "404",
  );
  await buildBox(cluster);
  const script = `for name in web hello; do until timeout 5 wget -qO- http://$name.localhost:${port}/; do sleep 1; done; done`;
  await cluster.kubectl([
    "run",
    "client",
    `--image=${BOX}`,
    "--restart=Never",
    "--command",
    "--",
    "sh",
    "-c",
    script,
  ]);
  await cluster.kubectl([
    "wait",
    "--for=jsonpath={.status.phase}=Succeeded",
    "pod/client",
    "--timeout=100s",
  ]);
  await cluster.kubectl(["delete", "gateway/web"]);
  await cluster.kubectl(["wait", "--for=delete", "service/web-kubun", "--timeout=100s"]);
});

test("the gateway comes back after a crash, and gives its port to a pod that asks for it", async () => {
  process.kill((await gatewayRow()).pid, "SIGKILL");
  await answers("-H", "Host: hello.localhost", `http://127.0.0.1:${port}/`);
  const container = {
    name: "c",
    image: "kubun.dev/bun",
    args: ["-e", "setInterval(() => {}, 1000)"],
    ports: [{ containerPort: 80, hostPort: port }],
  };
  await apply(
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "controller" },
      spec: { runtimeClassName: "bun", terminationGracePeriodSeconds: 0, containers: [container] },
    }),
  );
  const moved = await until("the gateway has another port", async () => {
    const now = portIn(await gatewayRow());
    return now !== port && now;
  });
  await answers("-H", "Host: hello.localhost", `http://127.0.0.1:${moved}/`);
  expect(await ok(["ss", "-Hltn", `sport = :${port}`])).toBe("");
});
