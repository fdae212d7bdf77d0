// `Cluster.start({ nodes: 1 })` as a program on Bun, Deno or Node.js. It exits with 0 if all holds.
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster, exec, isForbidden } from "kubun";

const SERVER = `
process.on("SIGTERM", () => process.exit());
console.log("listening");
Bun.serve({
  port: 8080,
  async fetch(request, server) {
    const { host, pathname } = new URL(request.url);
    if (server.upgrade(request)) return;
    if (pathname === "/origin") return Response.json(request.headers.get("origin") === "http://" + host);
    if (pathname === "/old") return Response.redirect("http://" + host + "/new");
    return Response.json([host.split(":")[0], pathname, await request.text(), process.env.HOSTNAME]);
  },
  websocket: { message: (socket, text) => void socket.send("echo " + text) },
});`;

const pod = (name: string): string => `
apiVersion: v1
kind: Pod
metadata: { name: ${name}, labels: { app: web } }
spec:
  containers:
    - { name: web, image: "web:1", readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 } }`;

const paths = "paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 80 } } } }]";

const ROUTES = `
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec: { rules: [{ host: web.localhost, http: { ${paths} } }, { host: web.test, http: { ${paths} } }] }`;

const project = mkdtempSync("project-");
writeFileSync(join(project, "server.ts"), SERVER);
writeFileSync(join(project, "Dockerfile"), 'FROM kubun.dev/bun\nCOPY server.ts /\nCMD ["/server.ts"]');

const call = async (url: string, init?: RequestInit): Promise<unknown> =>
  (await fetch(url, { ...init, headers: { ...init?.headers, connection: "close" } })).json();

const cluster = await Cluster.start({ nodes: 1, featureGates: { StorageVersionMigrator: true } });
const kubeconfig = await cluster.kubeconfig();
await assert.rejects(cluster.buildImage("missing", "web:1"), /missing/);
await cluster.buildImage(project, "web:1");
await cluster.apply(pod("one"));
await cluster.apply(ROUTES);
await cluster.waitFor("v1/Pod", "one", "Ready");

await assert.rejects(cluster.ingressUrl("web"), /serves web.localhost, web.test: name one/);
await assert.rejects(cluster.ingressUrl("web", { host: "other.test" }), /name one/);
await assert.rejects(cluster.ingressUrl("wbe"), /"wbe" not found/);
const url = await cluster.ingressUrl("web", { host: "web.test" });
assert.deepEqual(await call(url, { method: "POST", body: "ü" }), ["web.test", "/", "ü", "one"]);
assert.deepEqual(await call(`${url}/old`), ["web.test", "/new", "", "one"]);
assert.equal(await call(`${url}/origin`, { headers: { origin: url } }), true);
assert.equal(await call(`${url}/origin`, { headers: { origin: `${url}0` } }), false);
const socket = new WebSocket(url.replace("http", "ws"));
socket.onopen = () => socket.send("a");
assert.equal(await new Promise((resolve) => (socket.onmessage = ({ data }) => resolve(data))), "echo a");

assert.deepEqual(await Array.fromAsync(cluster.client.logs("one")), ["listening\n"]);
assert.deepEqual(await exec(cluster.client, "one", ["sh", "-c", "echo $HOSTNAME; exit 3"]), {
  exitCode: 3,
  stdout: "one\n",
  stderr: "",
});
assert.match((await exec(cluster.client, "one", ["cat", "/proc/self/status"])).stdout, /SigIgn:\t0+\n/);
await assert.rejects(exec(cluster.clientOf("jane", "a", "b"), "one", ["true"]), isForbidden);

await assert.rejects(cluster.serviceUrl("web", { port: 81 }), /has the TCP ports \[80\]/);
const service = await cluster.serviceUrl("web");
assert.deepEqual(await call(service), ["127.0.0.1", "/", "", "one"]);
await cluster.waitForDeletion("v1/Pod", await cluster.in("v1/Pod").delete("one"));
await cluster.apply(pod("two"));
await cluster.waitFor("v1/Pod", "two", "Ready");
assert.deepEqual(await call(service), ["127.0.0.1", "/", "", "two"]);

const fault = await cluster.faults.add({ type: "error", code: 403, resources: ["configmaps"] });
await assert.rejects(cluster.in("v1/ConfigMap").list(), isForbidden);
assert.equal((await cluster.faults.list())[0]?.hits, 1);
await cluster.faults.remove(fault.id);
await cluster.faults.remove(fault.id);
await cluster.in("v1/ConfigMap").list();

await assert.rejects(cluster.clock.advance(1), /needs `simulated: true`/);
await assert.rejects(cluster.stopNode("any"), /need `simulated: true`/);

// The open WebSocket must not keep this program running.
await cluster.stop();
assert.equal(existsSync(kubeconfig), false);
await assert.rejects(fetch(url));
