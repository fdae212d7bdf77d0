import { directFetch } from "./direct-fetch.ts";

/**
 * Starts the thread that Bun's fetch works in, for processes that serve: the
 * first request starts it otherwise, and where that finds no file left to be
 * opened, Bun ends the process. Later requests only fail then. Never rejects.
 */
export async function startFetch(): Promise<void> {
  // Nobody is there.
  await directFetch("http://localhost/", { unix: "/dev/null/nobody" }).catch(() => undefined);
}
