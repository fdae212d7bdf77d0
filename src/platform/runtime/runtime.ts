// Bun's APIs, or their emulation on Deno. Node.js runs only clients, and uses the same emulation
// for sockets.
import type { RuntimeApis } from "./apis.ts";
import { denoApis } from "./deno.ts";
import { isBun, isDeno } from "./name.ts";

export { isBun, isDeno };

export const runtime: RuntimeApis = isBun ? Bun : denoApis();
