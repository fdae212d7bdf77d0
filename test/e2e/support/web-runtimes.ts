// Runs programs that import kubun/web in workerd and in Deno, over HTTPS, because kubectl sends
// tokens over nothing else.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import wranglerConfig from "../../../examples/web/wrangler.json" with { type: "json" };
import type { KeyPair } from "../../../src/platform/crypto/certificate.ts";
import { deno, workerd } from "./tools.ts";

export interface ServeOptions {
  /** The directory of the program, which also gets the runtime's files. */
  dir: string;
  port: number;
  tls: KeyPair;
  /** The port of workerd's DevTools inspector. */
  inspectorPort?: number;
}

/** Disposing the result kills the server with SIGKILL. */
function spawnServer(command: string[], dir: string): AsyncDisposable {
  const server = Bun.spawn(command, {
    cwd: dir,
    env: { HOME: dir, DENO_NO_UPDATE_CHECK: "1", NO_COLOR: "1" },
    stdout: "inherit",
  });
  return {
    async [Symbol.asyncDispose]() {
      server.kill("SIGKILL");
      await server.exited;
    },
  };
}

/**
 * Serves the default export of `module` with only the network permission, and without Deno's copies
 * of Node's globals.
 */
export function serveInDeno(
  module: string,
  { dir, port, tls: { cert, key } }: ServeOptions,
): AsyncDisposable {
  writeFileSync(
    join(dir, "serve.js"),
    `for (const name of ["Buffer", "process", "global", "setImmediate", "clearImmediate"]) delete globalThis[name];
    const { default: app } = await import("./${module}");
    Deno.serve(${JSON.stringify({ hostname: "127.0.0.1", port, cert, key })}, app.fetch);`,
  );
  return spawnServer([deno(), "run", "--quiet", "--allow-net=127.0.0.1", "serve.js"], dir);
}

/**
 * Serves worker.js and its ClusterObject without Node.js compatibility. The object's storage is in
 * `dir`.
 */
export function serveInWorkerd(
  token: string,
  { dir, port, tls, inspectorPort }: ServeOptions,
): AsyncDisposable {
  writeFileSync(
    join(dir, "config.capnp"),
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = .worker),
        (name = "disk", disk = (path = ".", writable = true)),
        (name = "internet", network = (allow = [])),
      ],
      sockets = [(
        name = "https", address = "127.0.0.1:${port}", service = "main",
        https = (options = (), tlsOptions = (keypair = (privateKey = ${JSON.stringify(tls.key)}, certificateChain = ${JSON.stringify(tls.cert)}))),
      )],
    );
    const worker :Workerd.Worker = (
      modules = [
        (name = "worker.js", esModule = embed "worker.js"),
        (name = "scheduler.wasm", wasm = embed "node_modules/kubun/dist/workerd/scheduler.wasm"),
      ],
      compatibilityDate = "2025-09-01",
      compatibilityFlags = ${JSON.stringify(wranglerConfig.compatibility_flags)},
      bindings = [(name = "TOKEN", text = "${token}"), (name = "CLUSTERS", durableObjectNamespace = "ClusterObject")],
      durableObjectNamespaces = [(className = "ClusterObject", uniqueKey = "clusters", enableSql = true)],
      durableObjectStorage = (localDisk = "disk"),
    );`,
  );
  const inspector = inspectorPort ? [`--inspector-addr=127.0.0.1:${inspectorPort}`] : [];
  return spawnServer([workerd(), "serve", "--verbose", ...inspector, "config.capnp"], dir);
}

/**
 * The bytes of workerd's heap and array buffers that the worker uses after a garbage collection.
 */
export async function workerdMemory(inspectorPort: number): Promise<number> {
  const socket = new WebSocket(`ws://127.0.0.1:${inspectorPort}/main`);
  const { promise, resolve, reject } = Promise.withResolvers<number>();
  socket.onopen = () =>
    socket.send(JSON.stringify({ id: 1, method: "HeapProfiler.collectGarbage" }));
  socket.onerror = reject;
  socket.onmessage = ({ data }) => {
    const { id, result, error } = JSON.parse(data);
    if (error) reject(new Error(error.message));
    else if (id === 1) socket.send(JSON.stringify({ id: 2, method: "Runtime.getHeapUsage" }));
    else if (id === 2) resolve(result.usedSize + result.backingStorageSize);
  };
  return promise.finally(() => socket.close());
}
