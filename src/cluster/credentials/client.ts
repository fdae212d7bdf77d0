import { HttpTransport, type HttpTransportOptions } from "../../client/http.ts";
import type { Certificate } from "./renewal.ts";

/**
 * An API client that authenticates with this certificate, and switches to the new certificate after
 * each renewal.
 */
export function transportWithCertificate(
  certificate: Certificate,
  server: string,
  ca: string,
  fetch?: HttpTransportOptions["fetch"],
): HttpTransport {
  const transport = new HttpTransport({ server, ca, ...certificate.current }, { fetch });
  certificate.onRenewed((pair) => transport.useCertificate(pair));
  return transport;
}
