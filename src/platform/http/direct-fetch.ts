import { HttpClient } from "./client.ts";
import type { FetchOptions } from "./request.ts";

/** Sends a single request without a proxy. Its connection ends with the response. */
export const directFetch = (url: string | URL, options?: FetchOptions): Promise<Response> =>
  new HttpClient({ keepAlive: false }).fetch(url, options);
