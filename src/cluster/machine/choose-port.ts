import { once } from "node:events";
import { createServer } from "node:net";
import { SpecError } from "../../components/model/spec-error.ts";

/** How many ports after the wanted one are tried. */
const SEARCH_RANGE = 100;

/**
 * Returns the wanted port if it is free, and otherwise a later one. With `isRequested`, only the
 * wanted port is accepted.
 */
export function choosePort(
  wanted: number,
  isRequested: boolean,
  portOwner: (port: number) => string | undefined,
): { port: number; notes: string[] } {
  const usedBy = wanted === 0 ? undefined : portOwner(wanted);
  if (usedBy === undefined) return { port: wanted, notes: [] };
  const last = Math.min(wanted + SEARCH_RANGE, 65535);
  let port = wanted + 1;
  while (port <= last && portOwner(port) !== undefined) port++;
  // If all of them are taken, any free port is used.
  if (port > last) port = 0;
  if (isRequested)
    throw new SpecError(
      `{apiServer.port} ${wanted} is in use by another process (${usedBy}): choose another port${port ? `, such as ${port}` : ""}, or 0 for a free one`,
    );
  return {
    port,
    notes: [
      `the apiserver gets ${port ? `port ${port}` : "any free port"}, because ${usedBy} has ${wanted}`,
    ],
  };
}

/** Checks that the port can be bound, or picks a free one for 0. Rejects with the listen error. */
export async function freePort(host: string, port: number): Promise<number> {
  const server = createServer();
  await once(server.listen(port, host), "listening");
  const found = (server.address() as { port: number }).port;
  await new Promise((done) => server.close(done));
  return found;
}
