// Finds out which name a kubelet's serving certificate has.
import { connectVerified } from "../../platform/tls/connect.ts";
import { CertificateError } from "../../platform/tls/x509/error.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";

const PROBE_TIMEOUT = 5000;

/** Whether the certificate is not valid for the origin's host, but for the node's name. */
export async function hasOnlyNodeName(
  origin: string,
  node: string,
  tls: TlsClientOptions,
): Promise<boolean> {
  const host = new URL(origin).hostname.replace(/^\[|\]$/g, "");
  const failureWith = (serverName: string): Promise<unknown> =>
    connectVerified(
      { host, port: urlPort(origin), signal: AbortSignal.timeout(PROBE_TIMEOUT) },
      { ...tls, serverName },
    ).then(
      (socket) => void socket.destroy(),
      (error: unknown) => error,
    );
  return (await failureWith(host)) instanceof CertificateError && !(await failureWith(node));
}
