// How several Ingresses combine: beside nginx for the class nginx, and by a rule for every class.
import { afterAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tls from "node:tls";
import type * as networking from "../../../src/api/gen/networking/v1.ts";
import { Port } from "../../../src/gateway/data/port.ts";
import { Router } from "../../../src/gateway/data/router.ts";
import { cleanUp, dataPath, frontendsOf, serve } from "../../../src/gateway/data/testing.ts";
import { certificateFor, service, slice, tlsSecret } from "../../../src/gateway/testing.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { Random } from "../api/edits.ts";
import { Findings } from "../findings.ts";
import { cases } from "../setup.ts";
import { BACKENDS, randomIngress, requestHosts, requestPaths, secrets } from "./ingress-sets.ts";
import { serverBlocks } from "./nginx-servers.ts";
import { spawnNginx } from "./proxies.ts";

const count = cases(40, 2000);
const TIMEOUT = 60_000 + 10_000 * count;

const pairs = Object.entries({ ...secrets, default: "default.test" }).map(
  ([name, host]) => [name, certificateFor(host)] as const,
);
const names = Array.from({ length: BACKENDS }, (_, i) => `b${i}`);
const backends = new Map(
  names.map((name) => [
    name,
    serve(({ url }) => new Response(`${name} ${url.replace(/.*?\/\/[^/]*/, "")}`)),
  ]),
);
const notFound = serve(() => new Response("", { status: 404 }));
const objects = {
  adoptedClasses: ["nginx"],
  services: names.map((name) => service(name)),
  secrets: pairs.map(([name, pair]) => tlsSecret(name, pair)),
};
const path = dataPath(
  Object.fromEntries([...backends].map(([name, port]) => [name, [slice(port)]])),
);
afterAll(cleanUp);

type Ports = readonly [http: number, https: number];

async function withKubun<T>(
  ingresses: networking.Ingress[],
  use: (ports: Ports) => Promise<T>,
): Promise<T> {
  const frontends = frontendsOf({ ...objects, ingresses });
  const ports = [false, true].map(
    (isTls) => new Port(path, new Router(frontends.filter((f) => f.tls === isTls)), { tls: isTls }),
  );
  try {
    for (const port of ports) await port.listen(["127.0.0.1"], 0);
    return await use([ports[0]!.number, ports[1]!.number]);
  } finally {
    await Promise.all(ports.map((port) => port.close(0)));
  }
}

/** The status and the backend's answer or the redirect's target, for each path on one connection. */
async function answersOf(socket: net.Socket, host: string): Promise<string[]> {
  const last = requestPaths.length - 1;
  for (const [i, target] of requestPaths.entries())
    socket.write(
      `GET ${target} HTTP/1.1\r\nHost: ${host}\r\n${i === last ? "Connection: close\r\n" : ""}\r\n`,
    );
  const responses = (await socket.toArray()).join("").split("HTTP/1.1 ").slice(1);
  return responses.map((response) => {
    const status = response.slice(0, 3);
    if (status === "200") return response.slice(response.indexOf("\r\n\r\n") + 4);
    // ingress-nginx sends its 308 from Lua, with a target of its own.
    return /30[12]/.test(status) ? `${status} ${/^location: (.*)/im.exec(response)?.[1]}` : status;
  });
}

/** What clients of these hosts see, by URL. */
async function observe(
  [http, https]: Ports,
  hosts: readonly string[],
): Promise<Record<string, string>> {
  const seen: Record<string, string> = {};
  for (const host of hosts) {
    const secure = tls.connect({
      host: "127.0.0.1",
      port: https,
      servername: host,
      rejectUnauthorized: false,
    });
    await once(secure, "secureConnect");
    const { fingerprint256 } = secure.getPeerCertificate();
    const found = pairs.find(
      ([, { cert }]) => new X509Certificate(cert).fingerprint256 === fingerprint256,
    );
    seen[`certificate of ${host}`] = found?.[0] ?? "default";
    for (const [scheme, socket] of Object.entries({
      https: secure,
      http: net.connect(http, "127.0.0.1"),
    })) {
      const answers = await answersOf(socket, host);
      expect(answers).toHaveLength(requestPaths.length);
      for (const [i, answer] of answers.entries())
        seen[`${scheme}://${host}${requestPaths[i]}`] = answer;
    }
  }
  return seen;
}

async function isListening(port: number): Promise<boolean> {
  const socket = net.connect(port, "127.0.0.1");
  const isConnected = await once(socket, "connect").then(Boolean, () => false);
  socket.destroy();
  return isConnected;
}

const differencesOf = (ours: Record<string, string>, upstream: Record<string, string>) =>
  Object.keys(ours)
    .filter((url) => ours[url] !== upstream[url])
    .map((url) => ({ path: url, ours: ours[url], upstream: upstream[url] }))
    .slice(0, 1);

const randomSet = (random: Random, classes: readonly string[]): networking.Ingress[] =>
  Array.from({ length: 2 + random.below(3) }, (_, i) =>
    randomIngress(`i${i}`, random.pick(classes), random),
  );

const described = (ingresses: readonly networking.Ingress[]) =>
  ingresses.map(({ metadata, spec }) => ({ ...metadata.annotations, ...spec }));

test.skipIf(lacks("nginx"))(
  `${count} sets of Ingresses of the class nginx are served as ingress-nginx configures nginx`,
  async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), "kubun-ingresses-"));
    const fileOf = (name: string): string => join(directory.path, name);
    for (const [name, { cert, key }] of pairs) {
      writeFileSync(`${fileOf(name)}.crt`, cert);
      writeFileSync(`${fileOf(name)}.key`, key);
    }
    const [http, https] = freePorts(2) as [number, number];
    const findings = new Findings();
    let compared = 0;
    for (let own = seed; own < seed + count; own++) {
      const ingresses = randomSet(new Random(seeded(own)), ["nginx"]);
      const blocks = serverBlocks(ingresses, {
        fileOf,
        listen: (more) =>
          `listen 127.0.0.1:${http} ${more}; listen 127.0.0.1:${https} ssl ${more};`,
        portOf: (name) => backends.get(name ?? "") ?? notFound,
      });
      if (!blocks) continue;
      await using _ = spawnNginx(`port_in_redirect off; ${blocks}`);
      await until("nginx", () => isListening(https));
      const upstream = await observe([http, https], requestHosts);
      const ours = await withKubun(ingresses, (ports) => observe(ports, requestHosts));
      findings.add(`set ${own}`, described(ingresses), differencesOf(ours, upstream));
      compared++;
    }
    expect(findings.summary()).toEqual([]);
    expect(compared).toBeGreaterThanOrEqual(count / 2);
  },
  TIMEOUT,
);

test(
  `in ${count} sets, no Ingress changes a host for which it has no rule`,
  async () => {
    const findings = new Findings();
    for (let own = seed; own < seed + count; own++) {
      const random = new Random(seeded(own));
      const all = randomSet(random, random.pick([["kubun"], ["nginx"], ["kubun", "nginx"]]));
      const removed = random.pick(all);
      const ruled = removed.spec?.rules?.map(({ host = "" }) => host) ?? [""];
      const hosts = requestHosts.filter(
        (host) => !["", host, host.replace(/^\w+/, "*")].some((name) => ruled.includes(name)),
      );
      const others = all.filter((ingress) => ingress !== removed);
      const before = await withKubun(others, (ports) => observe(ports, hosts));
      const after = await withKubun(all, (ports) => observe(ports, hosts));
      findings.add(`set ${own}`, described([removed, ...others]), differencesOf(after, before));
    }
    expect(findings.summary()).toEqual([]);
  },
  TIMEOUT,
);
