import { runtime } from "./runtime.ts";

/** Throws unless this user may use the path so. `mode` combines node:fs's R_OK, W_OK and X_OK. */
export const checkAccess = (path: string, mode: number): void => runtime.checkAccess(path, mode);
