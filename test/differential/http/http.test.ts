// Sends one table of requests with Go's net/http, and with each engine on Bun, Deno and Node.js.
// It compares what the caller gets, and every request that the servers see.
//
// @peers deno
// @reads src/platform/http/ src/platform/tls/ src/platform/runtime/ src/rpc/transport/ src/kubelet/probes/ test/differential/http/
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { issueCertificate, type KeyPair } from "../../../src/platform/crypto/certificate.ts";
import { mustRun } from "../../../src/platform/process.ts";
import { serverChain } from "../../../src/platform/tls/testing/shapes.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { bundleForNode } from "../../e2e/support/node-bundle.ts";
import { deno } from "../../e2e/support/tools.ts";
import { cases, hostNames, type Job, probePaths, type Results } from "./cases.ts";
import type { Server } from "./dial.ts";
import { Servers } from "./server.ts";

setDefaultTimeout(300_000);

const validity = {
  notBefore: new Date(Date.now() - 60_000),
  notAfter: new Date(Date.now() + 3_600_000),
};
const newCa = (commonName: string, issuer?: KeyPair): KeyPair =>
  issueCertificate({ commonName, isCa: true, ...validity }, issuer);

function leafOf(issuer: KeyPair, chain = ""): KeyPair {
  const hosts = ["127.0.0.1", ...hostNames.filter((name) => name !== "unknown.test")];
  const { cert, key } = issueCertificate(
    { commonName: "server", usages: ["serverAuth"], hosts, ...validity },
    issuer,
  );
  return { cert: cert + chain, key };
}

async function jobsOf(servers: Servers): Promise<Job[]> {
  const root = newCa("root");
  const intermediate = newCa("intermediate", root);
  const ca = root.cert;
  const untrusted = await servers.serve(leafOf(newCa("root")));
  const ways = [
    { name: "HTTP" },
    { name: "HTTPS", isSecure: true },
    { name: "HTTPS with an intermediate", isSecure: true, issuer: intermediate },
    { name: "HTTP/2", isSecure: true, http2: true },
    { name: "a proxy", isSecure: true, proxy: await servers.proxy() },
  ];
  const jobs: Job[] = [];
  for (const { name, isSecure, issuer, http2, proxy } of ways) {
    const scheme = isSecure ? "https" : "http";
    const port = await servers.serve(isSecure ? leafOf(issuer ?? root, issuer?.cert) : undefined);
    for (const [title, { steps, isHttp1, needsTls }] of Object.entries(cases)) {
      if ((isHttp1 && http2) || (needsTls && !isSecure)) continue;
      const origins: Record<string, string> = {
        other: `${scheme}://other.test:${port}`,
        sub: `${scheme}://sub.app.test:${port}`,
        untrusted: `https://app.test:${untrusted}`,
      };
      // No client has seen this server's chain before.
      if (steps.some(({ path }) => path.includes("{port2}")))
        origins.port2 = `https://app.test:${await servers.serve(leafOf(intermediate, intermediate.cert))}`;
      const requests = steps.map(({ host = "app.test", path, ...request }) => ({
        ...request,
        url: `${scheme}://${host}:${port}${path.replace(/\{(\w+)\}/g, (_, key) => origins[key]!)}`,
      }));
      jobs.push({ id: `${name}: ${title}`, ca, http2, proxy, requests });
    }
  }
  const probed = [
    { name: "HTTP", scheme: "HTTP", port: await servers.serve() },
    { name: "HTTP/2 alone", scheme: "HTTPS", port: await servers.serve(leafOf(root), false) },
  ] as const;
  for (const { name, ...probe } of probed)
    for (const path of probePaths)
      jobs.push({ id: `probe in ${name}: ${encodeURI(path)}.`, ca, probe: { ...probe, path } });
  return jobs;
}

type Outcomes = Record<string, { results: string[]; seen: string[] }>;

describe.skipIf(lacks("go", "node"))("outgoing HTTP", () => {
  const resources = new DisposableStack();
  const servers = resources.use(new Servers());
  let home: string;
  let ofGo: Outcomes;
  afterAll(() => resources.dispose());

  async function outcomesOf(command: string[]): Promise<Outcomes> {
    const output = await mustRun([...command, "jobs.json"], {
      cwd: home,
      timeout: 280_000,
    });
    const entries = Object.entries(JSON.parse(output) as Results).map(([id, results]) => [
      id,
      { results, seen: servers.seen[id]?.splice(0) ?? [] },
    ]);
    return Object.fromEntries(entries);
  }

  beforeAll(async () => {
    home = resources.use(mkdtempDisposableSync(join(tmpdir(), "kubun-http-"))).path;
    writeFileSync(join(home, "jobs.json"), JSON.stringify(await jobsOf(servers)));
    await bundleForNode(join(import.meta.dir, "client.ts"), home);
    ofGo = await outcomesOf(["go", "run", join(import.meta.dir, "client.go")]);
  });

  async function expectAsGo(command: string[]): Promise<void> {
    const ours = await outcomesOf(command);
    const differences = Object.entries(ofGo)
      .filter(([id, go]) => !Bun.deepEquals(ours[id], go))
      .map(([id, go]) => ({ id, go, kubun: ours[id] }));
    expect(differences).toEqual([]);
    expect(servers.versions["HTTP/2: POST"]).toBe("2.0");
  }

  test("Go sends a redirected POST once, and nothing to an untrusted server", () => {
    expect(ofGo["HTTPS: POST with 307"]).toMatchObject({
      results: ["200 ok"],
      seen: { length: 2 },
    });
    expect(ofGo["HTTPS: a 307 to an untrusted server"]).toMatchObject({
      results: ["error"],
      seen: { length: 1 },
    });
  });

  test("the socket engine on Bun does as Go", () => expectAsGo([process.execPath, "client.mjs"]));

  test("the socket engine on Deno does as Go", () =>
    expectAsGo([deno(), "run", "--allow-all", "client.mjs"]));

  test("the socket engine on Node.js does as Go", () => expectAsGo(["node", "client.mjs"]));
});

test.skipIf(lacks("node"))(
  "gRPC's sockets accept intermediates out of order on every runtime",
  async () => {
    using servers = new Servers();
    using directory = mkdtempDisposableSync(join(tmpdir(), "kubun-http-"));
    const home = directory.path;
    const shapes = [
      "two intermediates in reverse order",
      "an unrelated certificate among the intermediates",
      "an intermediate after its expired twin",
    ];
    const targets: Server[] = [];
    for (const { ca, host, cert, key } of shapes.map(serverChain))
      targets.push({ ca, serverName: host, port: await servers.serve({ cert, key }) });
    writeFileSync(join(home, "servers.json"), JSON.stringify(targets));
    await bundleForNode(join(import.meta.dir, "dial.ts"), home);
    for (const runtime of [[process.execPath], ["node"], [deno(), "run", "--allow-all"]]) {
      const output = await mustRun([...runtime, "client.mjs", "servers.json"], { cwd: home });
      expect(JSON.parse(output), runtime[0]).toEqual(shapes.map(() => "accepted"));
    }
  },
);
