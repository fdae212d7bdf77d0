// Generated from proto/ by scripts/generate.ts. Do not edit.

/** An exact number with an optional suffix: decimal (m, k, M, G, T, P, E), binary (Ki, Mi, Gi, Ti, Pi, Ei) or an exponent. 500m is 0.5, and 1Ki is 1024. */
export type Quantity = string;
