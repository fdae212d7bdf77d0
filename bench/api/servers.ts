// The API servers that are compared, each with its store, on given CPUs.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { Pki } from "../../src/cluster/certificates/pki.ts";
import { executable } from "../../src/testing/executable.ts";
import { freePorts } from "../../src/testing/ports.ts";
import { until } from "../processes.ts";

/** One side's commands, without the common flags. */
export interface Programs {
  name: string;
  store: string[];
  apiserver: string[];
}

export const OURS = "ours";

/** The executable of `npm run build`, as upstream's programs are executables. */
export const ours: Programs = { name: OURS, store: [executable, "store"], apiserver: [executable, "apiserver"] };

export class Server implements AsyncDisposable {
  readonly token = "bench-token";
  readonly host: string;
  /** host:port of the store. */
  readonly store: string;
  readonly name: string;
  readonly #programs: Programs;
  readonly #cpus: string;
  readonly #dir: string;
  readonly #peerPort: number;
  readonly #running: Subprocess[] = [];

  private constructor(programs: Programs, cpus: string, dir: string) {
    const [client, peer, port] = freePorts(3) as [number, number, number];
    this.name = programs.name;
    this.store = `127.0.0.1:${client}`;
    this.host = `127.0.0.1:${port}`;
    this.#peerPort = peer;
    this.#programs = programs;
    this.#cpus = cpus;
    this.#dir = dir;
  }

  static async make(programs: Programs, cpus: string): Promise<Server> {
    const dir = mkdtempSync(join(tmpdir(), "kubun-bench-api-"));
    const server = new Server(programs, cpus, dir);
    const pki = Pki.open(join(dir, "pki"));
    pki.leaf({ name: "apiserver", commonName: "kube-apiserver", hosts: ["localhost", "127.0.0.1"] });
    await pki.serviceAccountKeys();
    writeFileSync(join(dir, "tokens"), `${server.token},admin,1,"system:masters"\n`);
    return server;
  }

  /** Starts etcd and the API server. Resolves with the milliseconds until it is ready. */
  async up(): Promise<number> {
    const startedAt = performance.now();
    const client = `http://${this.store}`;
    const peer = `http://127.0.0.1:${this.#peerPort}`;
    this.#spawn("store", this.#programs.store, [
      "--name=m0",
      `--data-dir=${join(this.#dir, "data")}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=m0=${peer}`,
    ]);
    const pki = (name: string) => join(this.#dir, "pki", name);
    this.#spawn("apiserver", this.#programs.apiserver, [
      `--etcd-servers=${client}`,
      "--bind-address=127.0.0.1",
      `--secure-port=${this.host.split(":")[1]}`,
      `--tls-cert-file=${pki("apiserver.crt")}`,
      `--tls-private-key-file=${pki("apiserver.key")}`,
      `--client-ca-file=${pki("ca.crt")}`,
      `--token-auth-file=${join(this.#dir, "tokens")}`,
      "--authorization-mode=Node,RBAC",
      "--service-account-issuer=https://kubernetes.default.svc",
      `--service-account-signing-key-file=${pki("sa.key")}`,
      `--service-account-key-file=${pki("sa.pub")}`,
      "--service-cluster-ip-range=10.96.0.0/16",
    ]);
    const ready = async () => {
      if (this.#running.some((p) => p.exitCode !== null))
        throw new Error(`${this.name} ended:\n${this.#log("store")}${this.#log("apiserver")}`);
      return this.request("/readyz").catch(() => undefined);
    };
    // Poll slowly, because each request costs the server a TLS handshake.
    await until(`${this.name} is not ready`, 120, ready, 10);
    return performance.now() - startedAt;
  }

  /** Stops the API server and then etcd, with SIGTERM. */
  async down(): Promise<void> {
    for (const process of this.#running.splice(0).reverse()) {
      process.kill("SIGTERM");
      await process.exited;
    }
  }

  get pids(): number[] {
    return this.#running.map((p) => p.pid);
  }

  /** GETs a path or POSTs an object, by default as an administrator. Throws on an error response. */
  async request(path: string, object?: object, token = this.token): Promise<Response> {
    const response = await fetch(`https://${this.host}${path}`, {
      method: object ? "POST" : "GET",
      headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
      body: object && JSON.stringify(object),
      tls: { rejectUnauthorized: false },
      keepalive: false,
    });
    if (!response.ok) throw new Error(`${this.name} answers ${path} with ${response.status}: ${await response.text()}`);
    return response;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.#running.splice(0)) {
      process.kill("SIGKILL");
      await process.exited;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #spawn(name: string, program: string[], flags: string[]): void {
    const log = Bun.file(join(this.#dir, `${name}.log`));
    this.#running.push(Bun.spawn(["taskset", "-c", this.#cpus, ...program, ...flags], { stdout: log, stderr: log }));
  }

  #log(name: string): string {
    return readFileSync(join(this.#dir, `${name}.log`), "utf8");
  }
}
