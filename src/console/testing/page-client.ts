// Connects the page's client to an API server in this process, without a browser.
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { backend } from "../page/model/backend.ts";

/** A browser's storage, whose items are its own properties too. */
export function memoryStorage(): Storage {
  const items: Record<string, string> = Object.create({
    getItem: (key: string) => items[key] ?? null,
    setItem: (key: string, value: string) => Object.assign(items, { [key]: value }),
    removeItem: (key: string) => delete items[key],
    clear: () => Object.keys(items).map((key) => delete items[key]),
  });
  return items as unknown as Storage;
}

const BROWSER = "Mozilla/5.0";

/** @param user the name of the page's user, who is an administrator unless it is given */
export const fetchFrom =
  (server: TestApiServer, user?: string): typeof backend.fetch =>
  (path, init) =>
    server.api.fetch(
      new Request(`http://cluster${path}`, {
        ...init,
        headers: { ...init.headers, "user-agent": BROWSER },
      }),
      {
        target: path,
        user: {
          name: user ?? "ann",
          groups: ["system:authenticated", ...(user ? [] : ["system:masters"])],
        },
      },
    );

/** Starts an API server, to which the page's requests go until it is disposed. */
export async function startPageCluster(
  options?: Parameters<typeof startApiServer>[0],
): Promise<TestApiServer> {
  const server = await startApiServer(options);
  const { fetch } = backend;
  backend.fetch = fetchFrom(server);
  Object.assign(globalThis, { localStorage: memoryStorage(), sessionStorage: memoryStorage() });
  return {
    ...server,
    [Symbol.asyncDispose]() {
      backend.fetch = fetch;
      for (const name of ["localStorage", "sessionStorage"])
        Reflect.deleteProperty(globalThis, name);
      return server[Symbol.asyncDispose]();
    },
  };
}
