// On the Web, `fetch` uses the trust store of the browser or the worker's runtime, so there is none
// to read.
import type * as native from "./tls-trust.ts";

export const tlsTrustOptions: typeof native.tlsTrustOptions = (ca, insecureSkipVerify = false) =>
  insecureSkipVerify ? { rejectUnauthorized: false } : { ca, rejectUnauthorized: true };
