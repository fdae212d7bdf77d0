// The built-in controller for Ingress and Gateway API, as a user of `up` meets it.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { ok, run, TestCluster, until } from "./support/cluster.ts";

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
  return (JSON.parse(stdout) as { components: Row[] }).components.find(({ name }) => name === "gateway")!;
}

const portIn = ({ address }: Row) => Number(/^http:\/\/NAME\.localhost(?::(\d+))?/.exec(address)![1] ?? 80);
const apply = (yaml: string) => cluster.kubectl(["apply", "-f", "-"], { stdin: yaml });
const curl = (...args: string[]) => run(["curl", "--silent", "--noproxy", "*", "--max-time", "20", ...args]);
const answers = (...args: string[]) =>
  until(`${args.at(-1)} answers`, async () => (await curl(...args)).stdout.startsWith("Hello from hello-"));

beforeAll(async () => {
  cluster = await TestCluster.up(["--gateway-api"]);
  await cluster.kubectl(["apply", "-f", join(import.meta.dirname, "../../examples/hello")]);
  await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=120s"]);
}, 300_000);
afterAll(() => cluster?.[Symbol.asyncDispose](), 120_000);

test("until an Ingress of its class exists, the gateway has no process and no port", async () => {
  await cluster.kubectl(["create", "ingress", "theirs", "--class=nginx", "--rule=theirs.localhost/*=hello:80"]);
  await cluster.kubectl(["wait", "--for=condition=Accepted", "gatewayclass/kubun", "--timeout=60s"]);
  const row = await gatewayRow();
  port = portIn(row);
  expect(row.pid).toBe(cluster.state.pid);
  expect(await ok(["ss", "-Hltn", `sport = :${port}`])).toBe("");
}, 120_000);

test("an Ingress is served on localhost and at the address in its status", async () => {
  await cluster.kubectl([
    "create",
    "ingress",
    "hello",
    "--rule=hello.localhost/*=hello:80",
    "--annotation=nginx.ingress.kubernetes.io/auth-url=x",
  ]);
  const addressOf = (name: string) => cluster.kubectl(["get", "ingress", name, "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"]);
  const address = await until("the Ingress has an address", () => addressOf("hello"));
  expect((await curl("-H", "Host: hello.localhost", `http://127.0.0.1:${port}/`)).stdout).toMatch(/^503 .*auth-url/);
  await cluster.kubectl(["annotate", "ingress", "hello", "nginx.ingress.kubernetes.io/auth-url-"]);
  for (const host of [`127.0.0.1:${port}`, `[::1]:${port}`, address]) await answers("-H", "Host: hello.localhost", `http://${host}/`);
  await answers("--insecure", "-H", "Host: hello.localhost", `https://${address}/`);
  expect((await curl("-H", "Host: theirs.localhost", `http://127.0.0.1:${port}/`)).stdout).toStartWith("404");
  expect(await addressOf("theirs")).toBe("");
  await until("the annotation is reported", async () => (await cluster.kubectl(["events", "--for=ingress/hello"])).includes("auth-url"));
}, 180_000);

test("a rolling update under load loses no request", async () => {
  const outcomes = new Map<string, number>();
  let isRolling = true;
  const load = async () => {
    while (isRolling) {
      const outcome = await fetch(`http://127.0.0.1:${port}/`, { headers: { host: "hello.localhost" } }).then(
        (response) => response.text(),
        String,
      );
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
    }
  };
  const clients = Array.from({ length: 4 }, load);
  try {
    await cluster.kubectl(["rollout", "restart", "deployment/hello"]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=180s"], { timeout: 200_000 });
    await until("the old pods are gone", async () => (await cluster.json<{ items: object[] }>(["get", "pods"])).items.length === 3);
  } finally {
    isRolling = false;
    await Promise.all(clients);
  }
  expect([...outcomes].filter(([text]) => !text.startsWith("Hello from hello-"))).toEqual([]);
  expect(outcomes.size).toBe(6);
}, 300_000);

test("a Gateway has an address of its own, and takes its Service with it", async () => {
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
  await cluster.kubectl(["wait", "--for=condition=Programmed", "gateway/web", "--timeout=60s"]);
  const address = await cluster.kubectl(["get", "gateway/web", "-o", "jsonpath={.status.addresses[0].value}"]);
  for (const host of [address, `127.0.0.1:${port}`]) await answers("-H", "Host: web.localhost", `http://${host}/`);
  expect((await curl("-H", "Host: hello.localhost", `http://${address}/`)).stdout).toStartWith("404");
  await cluster.kubectl(["delete", "gateway/web"]);
  await cluster.kubectl(["wait", "--for=delete", "service/web-kubun", "--timeout=60s"]);
}, 180_000);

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
}, 180_000);
