// `import { Scheduler } from "kubun/scheduler"`: kube-scheduler, and the types for custom plugins.
//
// Start with scheduler.ts, which pops pods from queue.ts. cycle.ts filters and scores the nodes of
// cache.ts in the WebAssembly kernel (wasm/scheduler/), schedule-one.ts diagnoses failures and
// preempts, and result-handler.ts binds or requeues.
export type { SchedulerConfiguration } from "./config/types.ts";
export type {
  Attempt,
  Change,
  Handle,
  NodeState,
  PluginFactory,
  Refused,
  SchedulerPlugin,
} from "./framework/plugin.ts";
export { Scheduler, type SchedulerOptions } from "./scheduler.ts";
