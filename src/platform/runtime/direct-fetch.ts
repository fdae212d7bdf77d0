import { isBun } from "./runtime.ts";

/**
 * `fetch` that goes straight to its host. Bun sends each request to the proxy
 * that HTTP_PROXY and its like name, which only traffic to the outside, such
 * as pulls of images, should take: pods, nodes and the apiserver are nothing
 * that a company's proxy could reach.
 */
export const directFetch = (input: string | URL, init: BunFetchRequestInit = {}): Promise<Response> =>
  fetchWith(input, { ...init, proxy: false });

/** Bun's `fetch`, with its options, on every runtime. */
export const fetchWith = (input: string | URL, init: BunFetchRequestInit): Promise<Response> =>
  // biome-ignore lint/style/noRestrictedGlobals: the options say which proxy, or none
  isBun ? fetch(input, init) : import("./node-fetch.ts").then(({ nodeFetch }) => nodeFetch(input, init));
