/** Imports the control plane's systems, for a process that has to wait anyway. */
export const loadControlPlane = (): Promise<unknown>[] => [
  import("../../store/mod.ts"),
  import("../../apiserver/mod.ts"),
  import("../../apiserver/sockets.ts"),
  import("../../controllers/mod.ts"),
  import("../../scheduler/mod.ts"),
  import("./from-spec.ts"),
];
