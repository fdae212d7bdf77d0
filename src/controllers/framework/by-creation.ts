import type { KubeObject } from "../../api/object.ts";

const createdAt = ({ metadata }: KubeObject): number =>
  Date.parse(metadata.creationTimestamp ?? "") || 0;

/** Oldest first, then by name. */
export const byCreation = (a: KubeObject, b: KubeObject): number =>
  createdAt(a) - createdAt(b) || ((a.metadata.name ?? "") < (b.metadata.name ?? "") ? -1 : 1);
