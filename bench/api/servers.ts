// The API servers that are compared, each with its store, on given CPUs.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { HttpTransport } from "../../src/client/http.ts";
import { loadKubeconfig } from "../../src/client/kubeconfig.ts";
import { Pki } from "../../src/cluster/credentials/pki.ts";
import { readText } from "../../src/platform/files.ts";
import { mustRun } from "../../src/platform/process.ts";
import { freePorts } from "../../src/testing/ports.ts";
import { mainBuild, type OwnBuild } from "../builds.ts";
import { until } from "../processes.ts";

/** One side's commands, without the common flags. */
export interface Programs {
  name: string;
  store: string[];
  apiserver: string[];
  isUpstream?: boolean;
}

export const programsOf = ({ name, path }: OwnBuild): Programs => ({
  name,
  store: [path, "store"],
  apiserver: [path, "apiserver"],
});

/** The executable of `npm run build`, as upstream's programs are executables. */
export const ours: Programs = programsOf(mainBuild);

/** Has `kubun envtest` write its programs to a directory, and returns them. */
export async function oursForEnvtest({ name, path }: OwnBuild, dir: string): Promise<Programs> {
  await mustRun([path, "envtest", `--dir=${dir}`]);
  return { name, store: [join(dir, "etcd")], apiserver: [join(dir, "kube-apiserver")] };
}

/** Milliseconds between envtest's health checks. */
const ENVTEST_POLL_INTERVAL = 100;

export class Server implements AsyncDisposable {
  readonly token = "bench-token";
  readonly host: string;
  /** host:port of the store. */
  readonly store: string;
  readonly name: string;
  readonly #programs: Programs;
  readonly #cpus: string | undefined;
  readonly #dir: string;
  readonly #peerPort: number;
  readonly #transports: HttpTransport[] = [];
  readonly #running: Subprocess[] = [];

  private constructor(programs: Programs, cpus: string | undefined, dir: string) {
    const [client, peer, port] = freePorts(3) as [number, number, number];
    this.name = programs.name;
    this.store = `127.0.0.1:${client}`;
    this.host = `127.0.0.1:${port}`;
    this.#peerPort = peer;
    this.#programs = programs;
    this.#cpus = cpus;
    this.#dir = dir;
  }

  /** Starts kubun's executable as the peer of a program that is measured. */
  static async startOurs(apiServerFlags: readonly string[]): Promise<Server> {
    const server = await Server.make(ours);
    try {
      await server.up(apiServerFlags, ["--unsafe-no-fsync=true"]);
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** @param cpus as for taskset. The default is all. */
  static async make(programs: Programs, cpus?: string): Promise<Server> {
    const dir = mkdtempSync(join(tmpdir(), "kubun-bench-api-"));
    const server = new Server(programs, cpus, dir);
    const pki = Pki.open(join(dir, "pki"));
    pki.leaf({
      name: "apiserver",
      commonName: "kube-apiserver",
      hosts: ["localhost", "127.0.0.1"],
    });
    await pki.serviceAccountKeys();
    writeFileSync(join(dir, "tokens"), `${server.token},admin,1,"system:masters"\n`);
    return server;
  }

  /** Starts etcd and the API server. Resolves with the milliseconds until it is ready. */
  async up(
    apiServerFlags: readonly string[] = [],
    storeFlags: readonly string[] = [],
  ): Promise<number> {
    const startedAt = performance.now();
    const peer = `http://127.0.0.1:${this.#peerPort}`;
    this.#spawnStore([
      "--name=m0",
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=m0=${peer}`,
      ...storeFlags,
    ]);
    this.#spawnApiServer(["--authorization-mode=Node,RBAC", ...apiServerFlags]);
    // Poll slowly, because each request costs the server a TLS handshake.
    await this.#waitUntilOk(() => this.request("/readyz"), 10);
    return performance.now() - startedAt;
  }

  /**
   * Like `up`, but with envtest's flags, and as envtest does, it starts the API server only once
   * etcd is healthy.
   */
  async upAsEnvtest(): Promise<number> {
    const startedAt = performance.now();
    this.#spawnStore(["--unsafe-no-fsync=true"]);
    await this.#waitUntilOk(() => fetch(`http://${this.store}/health`), ENVTEST_POLL_INTERVAL);
    this.#spawnApiServer([
      "--authorization-mode=RBAC",
      "--allow-privileged=true",
      "--disable-admission-plugins=ServiceAccount",
    ]);
    await this.#waitUntilOk(() => this.request("/healthz"), ENVTEST_POLL_INTERVAL);
    return performance.now() - startedAt;
  }

  /** Stops the API server and then etcd, with SIGTERM. */
  async down(): Promise<void> {
    for (const process of this.#running.splice(0).reverse()) {
      process.kill("SIGTERM");
      await process.exited;
    }
  }

  /** Writes an administrator's kubeconfig with the context "bench", and returns its path. */
  writeKubeconfig(): string {
    const path = join(this.#dir, "kubeconfig");
    const cluster = { server: `https://${this.host}`, "insecure-skip-tls-verify": true };
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "bench", cluster }],
      users: [{ name: "bench", user: { token: this.token } }],
      contexts: [{ name: "bench", context: { cluster: "bench", user: "bench" } }],
      "current-context": "bench",
    };
    writeFileSync(path, JSON.stringify(config));
    return path;
  }

  /** An administrator's client, which is closed with the server. */
  async transport(): Promise<HttpTransport> {
    const transport = new HttpTransport(await loadKubeconfig(this.writeKubeconfig()));
    this.#transports.push(transport);
    return transport;
  }

  get pids(): number[] {
    return this.#running.map((p) => p.pid);
  }

  /**
   * GETs a path or POSTs an object, by default as an administrator. Throws on an error response.
   */
  async request(path: string, object?: object, token = this.token): Promise<Response> {
    const response = await fetch(`https://${this.host}${path}`, {
      method: object ? "POST" : "GET",
      headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
      body: object && JSON.stringify(object),
      tls: { rejectUnauthorized: false },
      keepalive: false,
    });
    if (!response.ok)
      throw new Error(
        `${this.name} answers ${path} with ${response.status}: ${await response.text()}`,
      );
    return response;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const transport of this.#transports) transport.close();
    for (const process of this.#running.splice(0)) {
      process.kill("SIGKILL");
      await process.exited;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #spawnStore(flags: readonly string[]): void {
    this.#spawn("store", this.#programs.store, [
      `--data-dir=${join(this.#dir, "data")}`,
      `--listen-client-urls=http://${this.store}`,
      `--advertise-client-urls=http://${this.store}`,
      `--listen-peer-urls=http://127.0.0.1:${this.#peerPort}`,
      ...flags,
    ]);
  }

  #spawnApiServer(flags: readonly string[]): void {
    const pki = (name: string) => join(this.#dir, "pki", name);
    this.#spawn("apiserver", this.#programs.apiserver, [
      `--etcd-servers=http://${this.store}`,
      "--bind-address=127.0.0.1",
      `--secure-port=${this.host.split(":")[1]}`,
      `--tls-cert-file=${pki("apiserver.crt")}`,
      `--tls-private-key-file=${pki("apiserver.key")}`,
      `--client-ca-file=${pki("ca.crt")}`,
      `--token-auth-file=${join(this.#dir, "tokens")}`,
      "--service-account-issuer=https://kubernetes.default.svc",
      `--service-account-signing-key-file=${pki("sa.key")}`,
      `--service-account-key-file=${pki("sa.pub")}`,
      "--service-cluster-ip-range=10.96.0.0/16",
      ...flags,
    ]);
  }

  /**
   * Repeats a health check every `interval` milliseconds until it passes. Throws if a process exits
   * first.
   */
  async #waitUntilOk(healthCheck: () => Promise<Response>, interval: number): Promise<void> {
    const isOk = async () => {
      if (this.#running.some((p) => p.exitCode !== null))
        throw new Error(`${this.name} ended:\n${this.#log("store")}${this.#log("apiserver")}`);
      return (await healthCheck().catch(() => undefined))?.ok || undefined;
    };
    await until(`${this.name} is not ready`, 120, isOk, interval);
  }

  #spawn(name: string, program: string[], flags: string[]): void {
    const log = Bun.file(join(this.#dir, `${name}.log`));
    const pinned = this.#cpus === undefined ? [] : ["taskset", "-c", this.#cpus];
    this.#running.push(Bun.spawn([...pinned, ...program, ...flags], { stdout: log, stderr: log }));
  }

  #log(name: string): string {
    return readText(join(this.#dir, `${name}.log`)) ?? "";
  }
}
