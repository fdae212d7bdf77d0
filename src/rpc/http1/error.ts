/**
 * A malformed or unsupported HTTP/1.1 message. A server responds with `status` and closes the
 * connection.
 */
export class Http1Error extends Error {
  readonly status: number;
  /** @param status 400 or larger */
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}
