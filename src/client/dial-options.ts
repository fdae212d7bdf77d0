// How a transport connects. These are apart from the dialer, whose types need those of Node.js.

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export interface ProxySetting {
  url: string;
  /** The environment variable that named it. Undefined for a kubeconfig's proxy-url. */
  variable?: string;
}
