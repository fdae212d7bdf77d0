// The Bun APIs that kubun uses. Other runtimes emulate them.

export type RuntimeApis = Pick<
  typeof Bun,
  | "connect"
  | "gc"
  | "listen"
  | "password"
  | "serve"
  | "shrink"
  | "spawn"
  | "spawnSync"
  | "udpSocket"
  | "version"
  | "which"
  | "zstdCompressSync"
  | "zstdDecompressSync"
>;
export type Ffi = typeof import("bun:ffi");
