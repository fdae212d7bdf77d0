// The three proxies, each configured for the same sites as its Ingress controller would.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildPlan } from "../../../src/gateway/core/plan.ts";
import { Balancer } from "../../../src/gateway/data/balancer.ts";
import { Port } from "../../../src/gateway/data/port.ts";
import { Router } from "../../../src/gateway/data/router.ts";
import { Telemetry } from "../../../src/gateway/data/telemetry.ts";
import { ingress, service, slice, snapshot } from "../../../src/gateway/testing.ts";
import { freePort } from "../../../src/testing/ports.ts";
import type { Site } from "./generate.ts";

export interface RunningProxy extends AsyncDisposable {
  port: number;
  /** For HTTP/2 without TLS. */
  http2Port: number;
}

export async function startKubun(
  sites: readonly Site[],
  backends: readonly number[],
): Promise<RunningProxy> {
  const ingresses = sites.map(({ host, paths }, i) =>
    ingress(
      `site${i}`,
      paths.map(({ path, pathType, backend }) => `${host} ${pathType} ${path} b${backend}`),
    ),
  );
  const { frontends } = buildPlan(
    snapshot({ ingresses, services: backends.map((_, i) => service(`b${i}`)) }),
  );
  const balancer = new Balancer((key) => [slice(backends[Number(key.at(-1))]!)]);
  const path = {
    balancer,
    telemetry: new Telemetry(false),
    trustedProxies: [],
    maxHeaderBytes: 65_536,
    clientTimeout: 60_000,
  };
  const port = new Port(path, new Router(frontends.filter(({ tls }) => !tls)), { tls: false });
  await port.listen(["127.0.0.1"], 0);
  return {
    port: port.number,
    http2Port: port.number,
    [Symbol.asyncDispose]: () => port.close(0).then(() => balancer.close()),
  };
}

/** @param command gets the path of the configuration file */
function spawn(
  config: (dir: string) => string,
  command: (file: string) => string[],
): AsyncDisposable {
  const dir = mkdtempSync(join(tmpdir(), "kubun-proxy-"));
  const file = join(dir, "config.yaml");
  writeFileSync(file, config(dir));
  const child = Bun.spawn(command(file), {
    stdout: "ignore",
    env: { PATH: `${process.env.PATH}:/usr/sbin` },
  });
  return {
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.exited;
      rmSync(dir, { recursive: true });
    },
  };
}

/** @param http the directives of the `http` block */
export function spawnNginx(http: string): AsyncDisposable {
  const config = (dir: string): string => {
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (name) => `${name}_temp_path ${dir}/${name};`,
    );
    return `daemon off; master_process off; pid ${dir}/pid; error_log stderr emerg; events {}
      http { access_log off; ${paths.join(" ")} ${http} }`;
  };
  return spawn(config, (file) => ["nginx", "-e", "stderr", "-c", file]);
}

const hostPattern = (host: string) => `^[^.]+${host.slice(1).replaceAll(".", "\\.")}$`;

export function startNginx(sites: readonly Site[], backends: readonly number[]): RunningProxy {
  const [port, http2Port] = [freePort(), freePort()];
  const server = ({ host, paths }: Site) => {
    const locations = new Map([["/", "return 404"]]);
    const pass = (backend: number) => `proxy_pass http://127.0.0.1:${backends[backend]}`;
    for (const { path, backend } of paths.filter(({ pathType }) => pathType === "Prefix"))
      for (const location of path === "/" ? ["/"] : [`${path}/`, `= ${path}`])
        locations.set(location, pass(backend));
    for (const { path, backend } of paths.filter(({ pathType }) => pathType === "Exact"))
      locations.set(`= ${path}`, pass(backend));
    const name = host.startsWith("*") ? `~${hostPattern(host)}` : host;
    const blocks = [...locations].map(
      ([location, directive]) => `location ${location} { ${directive}; }`,
    );
    return `server { listen 127.0.0.1:${port}; listen 127.0.0.1:${http2Port}; server_name ${name}; ${blocks.join(" ")} }`;
  };
  const http = `
  client_max_body_size 0; client_body_buffer_size 1m; proxy_buffering off; proxy_http_version 1.1; proxy_redirect off;
  map $http_upgrade $connection_upgrade { default upgrade; "" ""; }
  proxy_set_header Host $http_host; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_upgrade;
  proxy_set_header X-Real-IP $remote_addr; proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header Proxy "";
  proxy_set_header X-Forwarded-Host $http_host; proxy_set_header X-Forwarded-Proto $scheme;
  server { listen 127.0.0.1:${port} default_server; listen 127.0.0.1:${http2Port} http2 default_server; return 404; }
  ${sites.map(server).join("\n")}`;
  return { port, http2Port, ...spawnNginx(http) };
}

export function startTraefik(sites: readonly Site[], backends: readonly number[]): RunningProxy {
  const port = freePort();
  const routers = sites.flatMap(({ host, paths }) =>
    paths.map(({ path, pathType, backend }) => {
      const byHost = host.startsWith("*")
        ? `HostRegexp(\`${hostPattern(host)}\`)`
        : `Host(\`${host}\`)`;
      const below = pathType === "Exact" ? "" : ` || PathPrefix(\`${path.replace(/\/$/, "")}/\`)`;
      return {
        rule: `${byHost} && (Path(\`${path}\`)${below})`,
        priority: pathType === "Exact" ? 1000 : path.length,
        service: `b${backend}`,
      };
    }),
  );
  const services = backends.map((backend, i) => [
    `b${i}`,
    { loadBalancer: { servers: [{ url: `http://127.0.0.1:${backend}` }] } },
  ]);
  const http = {
    routers: Object.fromEntries(routers.map((router, i) => [`r${i}`, router])),
    services: Object.fromEntries(services),
  };
  const flags = [
    "--global.checkNewVersion=false",
    "--global.sendAnonymousUsage=false",
    `--entryPoints.http.address=127.0.0.1:${port}`,
  ];
  return {
    port,
    http2Port: port,
    ...spawn(
      () => JSON.stringify({ http }),
      (file) => ["traefik", ...flags, `--providers.file.filename=${file}`],
    ),
  };
}
