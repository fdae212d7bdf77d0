// How the console reaches its cluster. The playground replaces these defaults, because its cluster
// runs in the browser.

export interface Backend {
  /** Sends an API request. The path starts at the API server's root. */
  fetch(path: string, init: RequestInit): Promise<Response>;
  /** Returns the cluster's time, in milliseconds since the epoch. */
  now(): number;
  /**
   * Whether the cluster runs in the browser. Requests then use no connections, and pods and
   * Services are not reachable.
   */
  isInBrowser: boolean;
  /**
   * The views and subresources that this cluster cannot support, each with an explanation for the
   * user.
   */
  unsupported: ReadonlyMap<string, string>;
}

/** Returns the path before "/api", because a proxy may serve the API under a prefix. */
export const apiPrefix = (): string => location.pathname.replace(/\/console\/.*$/, "");

export const backend: Backend = {
  fetch: (path, init) => fetch(apiPrefix() + path, init),
  now: () => Date.now(),
  isInBrowser: false,
  unsupported: new Map(),
};
