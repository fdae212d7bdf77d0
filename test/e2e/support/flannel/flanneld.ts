import type { Need } from "../../../../src/testing/needs.ts";
// Upstream's daemon, where the machine has one: Debian has no package of it.

export const flanneld = process.env.KUBUN_FLANNELD || Bun.which("flanneld") || "flanneld";

export const upstreamFlanneld: Need = [
  "flanneld on PATH or in KUBUN_FLANNELD",
  Bun.which(flanneld) !== null,
];
