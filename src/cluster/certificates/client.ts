import { HttpTransport, type HttpTransportOptions } from "../../client/http.ts";
import type { Certificate } from "./renewal.ts";

/** An API client that authenticates with this certificate, and follows its renewals. */
export function transportWith(certificate: Certificate, server: string, ca: string, fetch?: HttpTransportOptions["fetch"]): HttpTransport {
  const transport = new HttpTransport({ server, ca, ...certificate.current }, { fetch });
  certificate.onRenewed((pair) => transport.useCertificate(pair));
  return transport;
}
