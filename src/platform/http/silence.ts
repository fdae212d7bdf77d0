// A balancer or a firewall can keep a connection open and forward nothing.

export const SILENCE = "the connection is silent";

export class SilentConnection extends Error {
  constructor() {
    super(SILENCE);
  }
}

/** Whether the error, or one of its causes, is a SilentConnection. */
export const isSilence = (error: unknown): boolean =>
  error instanceof SilentConnection || (error instanceof Error && isSilence(error.cause));
