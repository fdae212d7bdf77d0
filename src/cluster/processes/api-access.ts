// The API server's address and credentials, as one process passes them to another.
import { readFileSync } from "node:fs";
import { HttpTransport } from "../../client/http.ts";
import { Renewal } from "../credentials/renewal.ts";

/** The server's URL, and paths of PEM files. */
export interface ApiAccess {
  server: string;
  caFile: string;
  certFile: string;
  keyFile: string;
}

/** @param certificate a client certificate whose files this process keeps renewed */
export const apiAccess = (
  server: string,
  caFile: string,
  { path }: { path: string },
): ApiAccess => ({
  server,
  caFile,
  certFile: path,
  keyFile: path.replace(/\.crt$/, ".key"),
});

/** Creates an API client that reloads its certificate files when they are renewed. */
export function transportOf(
  { server, caFile, certFile, keyFile }: ApiAccess,
  options = { stripManagedFields: true },
): HttpTransport {
  const read = (file: string) => readFileSync(file, "utf8");
  const certificate = new Renewal().watchFiles(certFile, () => ({
    cert: read(certFile),
    key: read(keyFile),
  }));
  const transport = new HttpTransport(
    { server, ca: read(caFile), ...certificate.current },
    options,
  );
  certificate.onRenewed((pair) => transport.useCertificate(pair));
  return transport;
}
