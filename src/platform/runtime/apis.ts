// What kubun uses of Bun's own API, in Bun's form on every runtime.

export type RuntimeApis = Pick<
  typeof Bun,
  "connect" | "gc" | "listen" | "password" | "serve" | "shrink" | "spawn" | "spawnSync" | "udpSocket" | "version" | "which"
>;
export type Ffi = typeof import("bun:ffi");
