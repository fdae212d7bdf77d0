// Logs failed TLS handshakes. The client gets little detail, so operators need the reason in the
// server's log.
import { logger } from "../../platform/log.ts";

/**
 * Maps BoringSSL's and Node's errors to the messages of Go's crypto/tls, which etcd's operators
 * know.
 */
const goMessages: readonly [pattern: RegExp, words: string][] = [
  [
    /HTTP_REQUEST|WRONG_VERSION_NUMBER|HTTPS_PROXY_REQUEST/,
    "tls: first record does not look like a TLS handshake",
  ],
  [/UNSUPPORTED_PROTOCOL/, "tls: client offered only unsupported versions"],
  [/NO_SHARED_CIPHER/, "tls: no cipher suite supported by both client and server"],
];
/** Port probes close the connection without sending anything. */
const PROBE_ERROR = "ECONNRESET";

/** @param address HOST:PORT */
export function logRejectedConnection(
  error: (Error & { code?: string }) | undefined,
  address: string,
): void {
  const hasGoMessage = error?.message.startsWith("tls: ");
  const detail = `${hasGoMessage ? "" : (error?.code ?? "")} ${error?.message ?? ""}`.trim();
  const message =
    goMessages.find(([pattern]) => pattern.test(detail))?.[1] ?? (detail || "unknown");
  const fields = { "remote-addr": address, error: message };
  if (error?.code === PROBE_ERROR) logger("etcd").info("rejected connection", fields, 2);
  else logger("etcd").warn("rejected connection", fields);
}
