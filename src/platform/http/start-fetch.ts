import { directFetch } from "./direct-fetch.ts";

/**
 * Starts Bun's fetch thread early. Otherwise the first request starts it, and Bun exits if no file
 * descriptors are free then. Never rejects.
 */
export async function startFetchThread(): Promise<void> {
  // This socket path cannot exist.
  await directFetch("http://localhost/", { unix: "/dev/null/nobody" }).catch(() => undefined);
}
