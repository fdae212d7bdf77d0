// Runs programs that import kubun/web in workerd and in Deno, over HTTPS, because kubectl sends tokens over nothing else.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KeyPair } from "../../../src/platform/crypto/certificate.ts";
import { onDeno, workerd } from "./tools.ts";

export interface ServeOptions {
  /** The directory of the program, which also gets the runtime's files. */
  dir: string;
  port: number;
  tls: KeyPair;
}

/** Disposing the result kills the server with SIGKILL. */
function spawnServer(command: string[], dir: string): AsyncDisposable {
  const server = Bun.spawn(command, { cwd: dir, env: { HOME: dir, DENO_NO_UPDATE_CHECK: "1", NO_COLOR: "1" }, stdout: "inherit" });
  return {
    async [Symbol.asyncDispose]() {
      server.kill("SIGKILL");
      await server.exited;
    },
  };
}

/** Serves the default export of `module` with only the network permission, and without Deno's copies of Node's globals. */
export function serveInDeno(module: string, { dir, port, tls: { cert, key } }: ServeOptions): AsyncDisposable {
  writeFileSync(
    join(dir, "serve.js"),
    `for (const name of ["Buffer", "process", "global", "setImmediate", "clearImmediate"]) delete globalThis[name];
    const { default: app } = await import("./${module}");
    Deno.serve(${JSON.stringify({ hostname: "127.0.0.1", port, cert, key })}, app.fetch);`,
  );
  return spawnServer([onDeno()[0]!, "run", "--quiet", "--allow-net=127.0.0.1", "serve.js"], dir);
}

/** Serves worker.js and its ClusterObject without Node.js compatibility. The object's storage is in `dir`. */
export function serveInWorkerd(token: string, { dir, port, tls }: ServeOptions): AsyncDisposable {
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
      bindings = [(name = "TOKEN", text = "${token}"), (name = "CLUSTERS", durableObjectNamespace = "ClusterObject")],
      durableObjectNamespaces = [(className = "ClusterObject", uniqueKey = "clusters", enableSql = true)],
      durableObjectStorage = (localDisk = "disk"),
    );`,
  );
  return spawnServer([workerd(), "serve", "--verbose", "config.capnp"], dir);
}
