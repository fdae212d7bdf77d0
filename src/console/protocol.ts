// The protocol between the page and the server of `kubun console`.

/** POST exchanges the sign-in code, sent as a bearer token, for a session token. DELETE ends the session. */
export const SESSION_PATH = "/console/session";

/** The `reason` of the 401 for a request without a valid session. */
export const NO_SESSION = "NoConsoleSession";

/** Prefix of the WebSocket subprotocol that carries a bearer token, as the API server defines it. */
export const BEARER_PROTOCOL = "base64url.bearer.authorization.k8s.io.";

/**
 * A GET request inside a WebSocket. Browsers open at most six HTTP/1.1 connections to a
 * host for all tabs together, which a few watches and logs would use up. The client sends
 * the Accept header; the server sends the status code, then the body.
 */
export const STREAM_PROTOCOL = "stream.console.kubun.dev";
