// A benchmark client in its own namespace, usually a service account with a Role. Separate
// processes generate its load.
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { runSync } from "../../src/platform/process.ts";
import { root } from "../cluster.ts";
import { findPeer } from "../peers.ts";
import { until } from "../processes.ts";
import type { Load, LoadResult } from "./load.ts";
import { role, roleBinding } from "./objects.ts";
import type { Server } from "./servers.ts";
import type { Subscription, SubscriptionResult } from "./subscribers.ts";
import type { Watches, WatchResult } from "./watchers.ts";

const script = (name: string): string[] => [process.execPath, join(import.meta.dirname, name)];

let isGoClientBuilt = false;

function goClient(): string {
  const path = join(root, ".cache/bench-go-client");
  if (!isGoClientBuilt) {
    const { code, stderr } = runSync([
      findPeer("go", "version")!.path,
      "build",
      "-o",
      path,
      join(import.meta.dirname, "go-client.go"),
    ]);
    if (code !== 0) throw new Error(`go build failed: ${stderr}`);
  }
  isGoClientBuilt = true;
  return path;
}

/** A connected load generator. */
export interface Running<T> extends Disposable {
  readonly result: Promise<T>;
  /** Stops after the next response. */
  stop(): void;
}

export class Client {
  readonly server: Server;
  readonly namespace: string;
  readonly #token: string;
  readonly #cpus: string;

  private constructor(server: Server, namespace: string, token: string, cpus: string) {
    this.server = server;
    this.namespace = namespace;
    this.#token = token;
    this.#cpus = cpus;
  }

  static async make(server: Server, namespace: string, cpus: string): Promise<Client> {
    const core = `/api/v1/namespaces/${namespace}`;
    const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}`;
    await server.request("/api/v1/namespaces", { metadata: { name: namespace } });
    await server.request(`${core}/serviceaccounts`, { metadata: { name: "default" } });
    await server.request(`${rbac}/roles`, role);
    await server.request(`${rbac}/rolebindings`, roleBinding(namespace));
    const response = await server.request(`${core}/serviceaccounts/default/token`, { spec: {} });
    const { token } = ((await response.json()) as { status: { token: string } }).status;
    const allowed = () => server.request(`${core}/pods`, undefined, token).catch(() => undefined);
    await until(`${server.name} does not authorize the service account`, 30, allowed, 10);
    return new Client(server, namespace, token, cpus);
  }

  /** A client in system:masters, as that of an envtest suite is. */
  static async admin(server: Server, namespace: string, cpus: string): Promise<Client> {
    await server.request("/api/v1/namespaces", { metadata: { name: namespace } });
    return new Client(server, namespace, server.token, cpus);
  }

  load(load: Load): Promise<Running<LoadResult>> {
    return this.#start(load.inGo ? [goClient()] : script("load.ts"), load);
  }

  watch(watches: Watches): Promise<Running<WatchResult>> {
    return this.#start(script("watchers.ts"), watches);
  }

  /** Watches a collection from its current resourceVersion. */
  async subscribe(subscription: Subscription): Promise<Running<SubscriptionResult>> {
    const list = await this.server.request(`${subscription.path}?limit=1`);
    const { metadata } = (await list.json()) as { metadata: { resourceVersion: string } };
    const path = `${subscription.path}?watch=1&resourceVersion=${metadata.resourceVersion}`;
    return this.#start(script("subscribers.ts"), { ...subscription, path });
  }

  async #start<T>(program: string[], work: object): Promise<Running<T>> {
    const job = JSON.stringify({ ...work, host: this.server.host, token: this.#token });
    const command = ["taskset", "-c", this.#cpus, ...program];
    const child = Bun.spawn(command, {
      stdin: Buffer.from(job),
      stdout: "pipe",
      stderr: "inherit",
    });
    const lines = createInterface(Readable.from(child.stdout))[Symbol.asyncIterator]();
    const line = async () => {
      const { done, value } = await lines.next();
      if (done) throw new Error(`${program.at(-1)} failed against ${this.server.name}`);
      return value;
    };
    await line();
    const result = line().then((text) => JSON.parse(text) as T);
    // Prevent an unhandled rejection: the caller may await this late, or never.
    result.catch(() => {});
    return {
      result,
      stop: () => child.kill("SIGTERM"),
      [Symbol.dispose]: () => child.kill("SIGKILL"),
    };
  }
}
