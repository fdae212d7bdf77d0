// The proxies that are compared. Each serves one host over HTTP and HTTPS, sets X-Forwarded-*,
// keeps connections to the backend, and writes no access log.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { issueCertificate } from "../../src/platform/crypto/certificate.ts";
import { executable } from "../../src/testing/executable.ts";
import { baselineExecutable } from "../baseline.ts";
import { findPeer, type Peer } from "../peers.ts";

/**
 * An address in the benchmark's network namespace, because an EndpointSlice cannot have a loopback
 * address.
 */
export const IP = "198.51.100.2";
export const HOST = "bench.localhost";
export const BACKEND_PORT = 8080;

export const kubun = [executable];

export interface Contender {
  name: string;
  command: string[];
  /** The HTTP port. HTTPS uses the next one. */
  port: number;
}

function file(dir: string, name: string, text: string): string {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

/** Writes the objects that configure kubun's gateway, and returns the file. */
function writeObjects(dir: string, pair: { cert: string; key: string }): string {
  const metadata = { name: "bench" };
  const backend = { service: { name: "bench", port: { number: 80 } } };
  const items = [
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata,
      type: "kubernetes.io/tls",
      stringData: { "tls.crt": pair.cert, "tls.key": pair.key },
    },
    { apiVersion: "v1", kind: "Service", metadata, spec: { ports: [{ port: 80 }] } },
    {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { ...metadata, labels: { "kubernetes.io/service-name": "bench" } },
      addressType: "IPv4",
      ports: [{ port: BACKEND_PORT }],
      endpoints: [{ addresses: [IP] }],
    },
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "Ingress",
      metadata,
      spec: {
        tls: [{ secretName: "bench" }],
        rules: [{ host: HOST, http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }],
      },
    },
  ];
  return file(dir, "objects.json", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
}

function gateway(name: string, program: string, kubeconfig: string, port: number): Contender {
  const flags = [
    `--kubeconfig=${kubeconfig}`,
    `--advertise-address=${IP}`,
    `--ingress-http-port=${port}`,
    `--ingress-https-port=${port + 1}`,
    `--metrics-port=${port + 2}`,
  ];
  return { name, port, command: [program, "gateway", ...flags] };
}

function traefik({ path, title }: Peer, dir: string): Contender {
  const router = { rule: `Host(\`${HOST}\`)`, service: "bench" };
  const routes = {
    http: {
      routers: {
        http: { ...router, entryPoints: ["http"] },
        https: { ...router, entryPoints: ["https"], tls: {} },
      },
      services: { bench: { loadBalancer: { servers: [{ url: `http://${IP}:${BACKEND_PORT}` }] } } },
    },
    tls: { certificates: [{ certFile: join(dir, "tls.crt"), keyFile: join(dir, "tls.key") }] },
  };
  const flags = [
    "--global.checkNewVersion=false",
    "--global.sendAnonymousUsage=false",
    "--entryPoints.http.address=127.0.0.1:9010",
    "--entryPoints.https.address=127.0.0.1:9011",
  ];
  return {
    name: title,
    port: 9010,
    command: [
      path,
      ...flags,
      `--providers.file.filename=${file(dir, "traefik.yaml", JSON.stringify(routes))}`,
    ],
  };
}

/** One process, as the gateway is. */
function nginx({ path, title }: Peer, dir: string): Contender {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${dir}/${name};`,
  );
  const config = `daemon off; master_process off; user root root; pid ${dir}/nginx.pid; events {}
http {
  access_log off; keepalive_requests 1000000000; ${temporary.join(" ")}
  upstream bench { server ${IP}:${BACKEND_PORT}; keepalive 128; keepalive_requests 1000000000; }
  server {
    listen 127.0.0.1:9020; listen 127.0.0.1:9021 ssl http2; server_name ${HOST};
    ssl_certificate ${dir}/tls.crt; ssl_certificate_key ${dir}/tls.key;
    location / {
      proxy_pass http://bench; proxy_http_version 1.1; proxy_max_temp_file_size 0; proxy_buffers 8 64k;
      proxy_set_header Connection ""; proxy_set_header Host $host;
      proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Forwarded-Proto $scheme;
    }
  }
}`;
  return {
    name: title,
    port: 9020,
    command: [path, "-e", "stderr", "-c", file(dir, "nginx.conf", config)],
  };
}

/** Starts a control plane, creates the objects of a file in it, and returns its kubeconfig. */
export type StartCluster = (name: string, objects: string) => Promise<string>;

/**
 * Ours first, then the peers that are installed.
 * @param baseline an earlier commit to add as a peer, or ""
 */
export async function prepareContenders(
  dir: string,
  startCluster: StartCluster,
  baseline: string,
): Promise<Contender[]> {
  const pair = issueCertificate({
    commonName: HOST,
    hosts: [HOST],
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 86_400_000),
  });
  file(dir, "tls.crt", pair.cert);
  file(dir, "tls.key", pair.key);
  const objects = writeObjects(dir, pair);
  const gateways = [gateway("kubun", executable, await startCluster("own", objects), 9000)];
  // Two gateways in one cluster would overwrite each other's EndpointSlices.
  if (baseline)
    gateways.push(
      gateway(
        `kubun at ${baseline}`,
        await baselineExecutable(baseline),
        await startCluster("baseline", objects),
        9030,
      ),
    );
  const peers = [
    [traefik, findPeer("traefik", "version")],
    [nginx, findPeer("nginx", "-v")],
  ] as const;
  return [...gateways, ...peers.flatMap(([make, peer]) => (peer ? [make(peer, dir)] : []))];
}
