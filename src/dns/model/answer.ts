// An encoded response.
export interface Answer {
  bytes: Uint8Array;
  rcode: number;
  type: number;
  /** The same response with its records rotated, for round-robin. */
  rotations?: readonly Uint8Array[];
  /** The zone generation for which the response may be reused. Undefined if it may not. */
  generation?: number;
}
