// The embedded container runtime, which implements the CRI. Start reading at embedded.ts, then
// cri/runtime-service.ts.
export { EmbeddedRuntime, type EmbeddedRuntimeOptions } from "./embedded.ts";
export { type RemoveAllOptions, removeAll, removeImages, storedSettings } from "./remove-all.ts";
