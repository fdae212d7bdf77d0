// The modules that package.json exports for Node.js and Deno.

/** Below src/. Each is compiled to the same path below dist/lib, with the extension .js. */
export const onNode: readonly string[] = [
  "library/mod.ts",
  "client/mod.ts",
  "client/services.ts",
  "rpc/gen/kubun/cluster/v1/cluster_pb.ts",
];
export const exported: readonly string[] = [...onNode, "scheduler/mod.ts"];
