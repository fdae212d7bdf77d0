// An encoded response.
export interface Answer {
  bytes: Uint8Array;
  rcode: number;
  type: number;
  /** The same response with its records rotated, for round-robin. */
  rotations?: readonly Uint8Array[];
  /**
   * The response may be cached while the zone has this generation. Undefined if the response is not
   * cacheable.
   */
  generation?: number;
}
