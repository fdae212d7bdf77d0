// GET /healthz, with the checks and parameters of upstream's kubelet.
import { HttpError } from "./http.ts";

/** Logs are written synchronously, so a kubelet that answers has passed `log`. */
const checks = ["ping", "log", "syncloop"] as const;

/**
 * Returns the status code and the body.
 * @param only the check that the path names, if any
 * @param syncloopError runs the one check that can fail
 */
export function healthz(
  only: string | undefined,
  query: URLSearchParams,
  syncloopError: () => string | undefined,
): [code: number, body: string] {
  const selected = checks.filter((name) => only === undefined || name === only);
  if (selected.length === 0) throw new HttpError(404, "404 page not found\n");
  const excluded = only === undefined ? query.getAll("exclude").map((name) => name.trim()) : [];
  const runsSyncloop = selected.includes("syncloop") && !excluded.includes("syncloop");
  const error = runsSyncloop ? syncloopError() : undefined;
  if (error) return [500, error];
  if (only !== undefined || !query.has("verbose")) return [200, "ok"];
  const lines = checks.map((name) => `[+]${name} ${excluded.includes(name) ? "excluded: " : ""}ok`);
  return [200, `${lines.join("\n")}\nhealthz check passed\n`];
}
