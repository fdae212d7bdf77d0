// Resumes a first start that was interrupted. The spec is saved only after a start, so the `up`
// that messages recommend would otherwise start the cluster without most of its settings.

import { type DataDir, isRunning } from "../model/data-dir.ts";
import type { SpecValues } from "../model/spec.ts";
import { decodeValues } from "../model/spec-values.ts";

/** A request with settings of its own replaces the interrupted one. */
export function resumedRequest(dir: DataDir, request: SpecValues): SpecValues {
  const stored = dir.read();
  const hasSettings = Object.keys(request).some((key) => key !== "name");
  if (stored?.firstRequest === undefined || hasSettings || isRunning(stored)) return request;
  return { ...decodeValues(stored.firstRequest), ...request };
}

/** Keeps the settings with which a first start has failed from failing the next. */
export function forgetFirstRequest(dir: DataDir): void {
  try {
    const stored = dir.read();
    if (stored?.firstRequest !== undefined) dir.write({ ...stored, firstRequest: undefined });
  } catch {
    // The start's own error says more, as for a full disk.
  }
}
