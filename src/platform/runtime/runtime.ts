// Which JavaScript runtime this is. On Deno, deno.ts does with what Deno and Node
// have what Bun does in a way of its own. Node.js runs only clients, and gets
// their sockets from there too.
import type { RuntimeApis } from "./apis.ts";
import { denoApis } from "./deno.ts";
import { isBun, isDeno } from "./name.ts";

export { isBun, isDeno };

export const runtime: RuntimeApis = isBun ? Bun : denoApis();
