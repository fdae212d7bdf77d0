// How a transport connects. These are apart from the dialer, whose types need those of Node.js.
import type { FetchOptions } from "../platform/http/request.ts";

export type Fetch = (url: string, init: FetchOptions) => Promise<Response>;

/** Takes a transport's requests. `send` sends one on the transport's own connections. */
export type Interceptor = (url: string, init: FetchOptions, send: Fetch) => Promise<Response>;

export interface ProxySetting {
  url: string;
  /** The environment variable that named it. Undefined for a kubeconfig's proxy-url. */
  variable?: string;
}
