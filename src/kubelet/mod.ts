// The kubelet, which runs a node's pods through the CRI. Start reading at kubelet.ts, then
// pod/manager.ts and pod/worker.ts.

export { Kubelet } from "./kubelet.ts";
export type { KubeletOptions } from "./options.ts";
export { type RemoveAllOptions, removeAllPods } from "./remove-all.ts";
export type { ComponentLogs } from "./server/logs.ts";
export type { ServingTls } from "./server/serving.ts";
export { type TerminatePodsOptions, terminatePods } from "./terminate-pods.ts";
