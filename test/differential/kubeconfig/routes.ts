// `routes.ts KUBECTL COMMANDS` prints how kubectl and the client, on each runtime, fare on each route.
// The test runs it in an empty directory, with its own network.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { issueCertificate } from "../../../src/platform/crypto/certificate.ts";
import { run } from "../../../src/platform/process.ts";
import { waitAtMost } from "../../../src/platform/time/wait.ts";
import { urlPort } from "../../../src/platform/url-port.ts";
import { testApiserver } from "../../../src/rpc/testing/apiserver.ts";
import { echoPod } from "../../../src/rpc/testing/echo-pod.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { startBalancer, startProxy } from "../../../src/testing/routes.ts";

/** By route, and then by "kubectl" or the client's runtime. */
export type Outcomes = Record<string, Record<string, string>>;

/** An address of the test's network that is not loopback, for which no proxy would apply. */
const HOST = "192.0.2.1";

interface Route {
  proxy?: "http" | "https" | "socks5";
  /** The variable that names the proxy. Without one, the kubeconfig does. */
  variable?: string;
  refuses?: true;
  noProxy?: string;
  host?: string;
  only?: "websocket" | "spdy";
  idleLimit?: number;
}

const routes: Record<string, Route> = {
  direct: {},
  "proxy-url with HTTP, despite NO_PROXY": { proxy: "http", noProxy: "*" },
  "proxy-url with HTTPS": { proxy: "https" },
  "proxy-url with SOCKS5": { proxy: "socks5" },
  "proxy-url that refuses": { proxy: "http", refuses: true },
  HTTPS_PROXY: { proxy: "http", variable: "HTTPS_PROXY", noProxy: `${HOST}:1` },
  "https_proxy with SOCKS5": { proxy: "socks5", variable: "https_proxy" },
  "HTTPS_PROXY and a CIDR in NO_PROXY": {
    proxy: "http",
    variable: "HTTPS_PROXY",
    noProxy: "192.0.2.0/24",
  },
  "HTTPS_PROXY and loopback": { proxy: "http", variable: "HTTPS_PROXY", host: "127.0.0.1" },
  "HTTPS_PROXY that refuses": { proxy: "http", variable: "HTTPS_PROXY", refuses: true },
  "WebSocket only": { only: "websocket" },
  "SPDY only": { only: "spdy" },
  "an idle limit": { idleLimit: 12_000 },
  "an idle limit, and SPDY only": { idleLimit: 12_000, only: "spdy" },
};

const [kubectl = "", commands = ""] = process.argv.slice(2);
const clients: Record<string, string[]> = JSON.parse(commands);
const programs = ["kubectl", ...Object.keys(clients)];
const validity = {
  notBefore: new Date(Date.now() - 60_000),
  notAfter: new Date(Date.now() + 3_600_000),
};
const ca = issueCertificate({ commonName: "ca", isCa: true, ...validity });
const keyPair = issueCertificate(
  { commonName: "server", usages: ["serverAuth"], hosts: [HOST, "127.0.0.1"], ...validity },
  ca,
);

type Environment = Record<string, string>;
let kubeconfigs = 0;

function environmentFor(cluster: object, user: object): Environment {
  const KUBECONFIG = resolve(`${kubeconfigs++}.kubeconfig`);
  const config = {
    clusters: [{ name: "a", cluster }],
    users: [{ name: "a", user }],
    contexts: [{ name: "a", context: { cluster: "a", user: "a" } }],
    "current-context": "a",
  };
  writeFileSync(KUBECONFIG, JSON.stringify(config));
  return { HOME: process.cwd(), PATH: process.env.PATH!, DENO_NO_UPDATE_CHECK: "1", KUBECONFIG };
}

/** Resolves with the first match in a program's further output, or with undefined at its end. */
async function outputMatching(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  pattern: RegExp,
): Promise<string | undefined> {
  let text = "";
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    text += Buffer.from(next.value);
    if (pattern.test(text)) break;
  }
  return pattern.exec(text)?.[0];
}

async function streamsOfKubectl(env: Environment, wait: number): Promise<string> {
  const exec = Bun.spawn([kubectl, "exec", "-i", "p", "--", `${wait}`], {
    env,
    stdin: Buffer.from("input"),
    stderr: "ignore",
  });
  const stdout = await new Response(exec.stdout).text();
  if ((await exec.exited) !== 3) return "fails";
  await using forward = Bun.spawn([kubectl, "port-forward", "p", ":80"], { env, stderr: "ignore" });
  const port = await outputMatching(forward.stdout.getReader(), /\d+(?= ->)/);
  const socket = connect(Number(port), "127.0.0.1");
  await sleep(wait);
  socket.write("forwarded");
  const echo = String(await once(socket, "data"));
  socket.destroy();
  return `${stdout} 3 ${echo}`;
}

async function streamsOfClient(command: string[], env: Environment, wait: number): Promise<string> {
  const { code, stdout, stderr } = await run([...command, "streams", `${wait}`], {
    env,
    timeout: 120_000,
  });
  if (code !== 0) return stderr.includes("through proxy-url") ? "fails" : stderr;
  return stdout.trim() + (stderr.includes("NO_PROXY") ? ", with a warning" : stderr);
}

async function tryRoute(program: string, route: Route): Promise<string> {
  const { host = HOST, idleLimit, variable } = route;
  const server = await testApiserver(echoPod(route.only), keyPair);
  using balancer = await startBalancer(urlPort(server.url), { host, idleLimit });
  const port = route.refuses ? undefined : urlPort(server.url);
  using proxy = route.proxy && (await startProxy(route.proxy, port, keyPair));
  const cluster = {
    server: `https://${host}:${balancer.port}`,
    "certificate-authority-data": btoa(ca.cert),
    "proxy-url": variable ? undefined : proxy?.url,
  };
  const env = environmentFor(cluster, { token: "a" });
  if (variable) env[variable] = proxy!.url;
  if (route.noProxy) env.NO_PROXY = route.noProxy;
  const wait = idleLimit ? idleLimit + 3000 : 0;
  const result = await (program === "kubectl"
    ? streamsOfKubectl(env, wait)
    : streamsOfClient(clients[program]!, env, wait));
  await server.close();
  const ways = [proxy?.targets.length && "proxied", balancer.connections && "direct"];
  return `${result} (${[...ways.filter(Boolean), ...new Set(server.upgrades)].join(", ")})`;
}

/** kubectl notices by ending its watch. An informer goes on, and sees what it has missed. */
async function trySilence(): Promise<Record<string, string>> {
  await using server = await startApiServer();
  using balancer = await startBalancer(urlPort(server.server));
  const env = environmentFor(
    { server: `https://127.0.0.1:${balancer.port}`, "certificate-authority-data": btoa(server.ca) },
    {
      "client-certificate-data": btoa(server.admin.cert),
      "client-key-data": btoa(server.admin.key),
    },
  );
  const create = (name: string) =>
    server.call("POST", "/api/v1/namespaces/default/configmaps", { metadata: { name } });
  await create("listed");
  await using children = new AsyncDisposableStack();
  const readers = programs.map((program) => {
    const command = clients[program]?.concat("watch") ?? [kubectl, "get", "configmaps", "--watch"];
    return children.use(Bun.spawn(command, { env, stderr: "ignore" })).stdout.getReader();
  });
  await Promise.all(readers.map((reader) => outputMatching(reader, /listed/)));
  await create("watched");
  await Promise.all(readers.map((reader) => outputMatching(reader, /watched/)));
  balancer.silence();
  await create("after");
  const outcomes = programs.map(async (program, i) => {
    const output = outputMatching(readers[i]!, /after/).then((name) =>
      name ? "continues" : "ends",
    );
    return [program, (await waitAtMost(output, 90_000)) ?? "is stale"];
  });
  return Object.fromEntries(await Promise.all(outcomes));
}

const outcomes: Outcomes = {};

async function compare(name: string): Promise<void> {
  const results = programs.map(async (program) => [
    program,
    await tryRoute(program, routes[name]!),
  ]);
  outcomes[name] = Object.fromEntries(await Promise.all(results));
}

// The routes that mostly wait run beside the others.
const names = Object.keys(routes);
const waiting = Promise.all(names.filter((name) => routes[name]!.idleLimit).map(compare));
const silence = trySilence();
for (const name of names) if (!routes[name]!.idleLimit) await compare(name);
await waiting;
outcomes.silence = await silence;
await Bun.write(Bun.stdout, JSON.stringify(outcomes));
process.exit();
