// The adapter for the runtime of this process. Node.js runs only clients, which connect through
// the Node.js modules of Deno's adapter.
import { bunRuntime } from "./adapter/bun/mod.ts";
import { denoRuntime } from "./adapter/deno/mod.ts";
import type { Runtime } from "./model/runtime.ts";
import { isBun, isDeno } from "./name.ts";

export { isBun, isDeno };

export const runtime: Runtime = isBun ? bunRuntime() : denoRuntime();
