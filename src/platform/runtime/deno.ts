// Emulates on Deno the subset of Bun's API that the control plane uses.
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import type { RuntimeApis } from "./apis.ts";
import { deno } from "./deno-api.ts";
import { spawn, spawnSync } from "./deno-processes.ts";
import { connect, listen } from "./deno-sockets.ts";

/** A stub for APIs that only nodes and etcd's password authentication need. */
const unsupported = (what: string) => (): never => {
  throw new Error(`${what} only on Bun, and this process runs on Deno`);
};

const isProgram = (path: string): boolean => {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
};

const which = (
  name: string,
  { PATH = process.env.PATH ?? "" }: { PATH?: string } = {},
): string | null =>
  (name.includes("/")
    ? [name]
    : PATH.split(delimiter).map((directory) => join(directory, name))
  ).find(isProgram) ?? null;

interface ServeOptions {
  unix?: string;
  hostname?: string;
  port?: number;
  tls?: { cert: string; key: string; requestCert?: boolean };
  fetch(request: Request): Response | Promise<Response>;
}

function serve({ unix, hostname, port, tls, fetch: handler }: ServeOptions) {
  if (tls?.requestCert) unsupported("this port asks for client certificates")();
  const at =
    unix === undefined ? { ...(hostname ? { hostname } : {}), port: port ?? 0 } : { path: unix };
  const server = deno().serve(
    { ...at, ...(tls ? { cert: tls.cert, key: tls.key } : {}), onListen: () => undefined },
    handler,
  );
  return { port: server.addr.port, stop: () => server.shutdown() };
}

/** Loads node:zlib on first use, because Bun imports this file too and does not need it. */
const zlib = () => process.getBuiltinModule("node:zlib");

const zstdCompressSync = (bytes: Uint8Array, { level = 3 }: { level?: number } = {}): Uint8Array =>
  zlib().zstdCompressSync(bytes, { params: { [zlib().constants.ZSTD_c_compressionLevel]: level } });

const zstdDecompressSync = (bytes: Uint8Array): Uint8Array => zlib().zstdDecompressSync(bytes);

export function denoApis(): RuntimeApis {
  const version = process.versions.deno ?? process.versions.node;
  const password = {
    hash: unsupported("passwords are hashed"),
    verify: unsupported("passwords are checked"),
  };
  const apis = {
    connect,
    listen,
    password,
    serve,
    spawn,
    spawnSync,
    version,
    which,
    zstdCompressSync,
    zstdDecompressSync,
  };
  return {
    ...apis,
    gc: () => undefined,
    shrink: () => undefined,
    udpSocket: unsupported("UDP sockets open"),
  } as unknown as RuntimeApis;
}
