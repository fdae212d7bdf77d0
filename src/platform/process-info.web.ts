// The facts of process-info.ts for a page or a worker, which has no environment, host name or
// process ID.
import type * as native from "./process-info.ts";

export const environmentVariable: typeof native.environmentVariable = () => undefined;

export const hostname: typeof native.hostname = () => "localhost";

export const processId: typeof native.processId = () => 1;

export const uptimeSeconds: typeof native.uptimeSeconds = () => performance.now() / 1000;

/** "js/wasm" is the platform that Go reports in a browser. */
export const runtimeInfo: typeof native.runtimeInfo = () => ({
  compiler: "web",
  platform: "js/wasm",
});

/** Web APIs do not measure CPU time. */
export const cpuMilliseconds: typeof native.cpuMilliseconds = () => 0;
