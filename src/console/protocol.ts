// The protocol between the page and the server of `kubun console`.

/**
 * POST exchanges the sign-in code, sent as a bearer token, for a session token. DELETE ends the
 * session.
 */
export const SESSION_PATH = "/console/session";

/** The `reason` of the 401 for a request without a valid session. */
export const NO_SESSION = "NoConsoleSession";

/**
 * Prefix of the WebSocket subprotocol that carries a bearer token, as the API server defines it.
 */
export const BEARER_PROTOCOL = "base64url.bearer.authorization.k8s.io.";

/**
 * A GET request inside a WebSocket. Browsers open at most six HTTP/1.1 connections to a
 * host for all tabs together, which a few watches and logs would use up. The client sends
 * the Accept header; the server sends the status code, then the body.
 */
export const STREAM_PROTOCOL = "stream.console.kubun.dev";

/**
 * GET returns ClusterInfo. It needs no credentials, so that the sign-in page can name the cluster.
 */
export const CLUSTER_INFO_PATH = "/console/cluster.json";

/** Cluster information that is not available from the Kubernetes API. */
export interface ClusterInfo {
  name?: string | undefined;
  /** The namespace of the kubeconfig's context. */
  namespace?: string | undefined;
  /** The ports on which the cluster's machine serves Ingresses at *.localhost. */
  ingressPorts?: { http?: number; https?: number };
}

/**
 * GET lists the port forwards, POST adds a ForwardRequest, and DELETE of FORWARDS_PATH/LOCAL-PORT
 * stops one.
 */
export const FORWARDS_PATH = "/console/forwards";

export interface ForwardRequest {
  namespace: string;
  /** Exactly one of the two. A Service leads to one of its ready pods. */
  pod?: string | undefined;
  service?: string | undefined;
  port: number;
  /**
   * The port to listen on at 127.0.0.1. Defaults to `defaultLocalPort(port)`, or to any free port
   * if the default is in use.
   */
  localPort?: number | undefined;
}

export interface Forward extends ForwardRequest {
  localPort: number;
  /** Why the forward's last connection failed. */
  problem?: string | undefined;
}

/** Adds 8000 to ports below 1024, which only root can listen on: 80 becomes 8080. */
export const defaultLocalPort = (port: number): number => (port < 1024 ? 8000 + port : port);
