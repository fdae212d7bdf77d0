/** The --requestheader-… flags. */
export interface RequestHeaders {
  /** The front proxy CA in PEM. */
  readonly clientCa: string;
  /** The allowed common names of proxy certificates. Empty allows any. */
  readonly allowedNames: readonly string[];
  readonly usernameHeaders: readonly string[];
  readonly uidHeaders: readonly string[];
  readonly groupHeaders: readonly string[];
  readonly extraHeadersPrefix: readonly string[];
}
