// The verdict on a TLS client's certificate. A connection can outlive the certificate, or begin
// before it is valid, so the verdict is kept only for as long as it holds.

import { type PresentedChain, type Validity, verifyClient } from "../../platform/tls/verify.ts";

/** Milliseconds for which a failure is kept, so that no client forces a verification per request. */
const FAILURE_TTL = 1000;

export class ClientCertificate {
  /** In DER, the client's own first. */
  readonly chain: PresentedChain;
  readonly #ca: string;
  #period: Validity = { notBefore: 0, notAfter: 0 };
  #error: Error | undefined;

  constructor(chain: PresentedChain, ca: string) {
    this.chain = chain;
    this.#ca = ca;
  }

  /** When the last verdict ends, in milliseconds since the epoch. */
  get notAfter(): number {
    return this.#period.notAfter;
  }

  /** Why the certificate is not valid at this time; undefined if it is. */
  errorAt(now: number): Error | undefined {
    if (this.#period.notBefore <= now && now <= this.#period.notAfter) return this.#error;
    try {
      this.#period = verifyClient(this.chain, this.#ca, now);
      this.#error = undefined;
    } catch (error) {
      this.#period = { notBefore: now, notAfter: now + FAILURE_TTL };
      this.#error = error as Error;
    }
    return this.#error;
  }
}
