// GET /healthz, with the checks and parameters of upstream's kubelet.
import { HttpError } from "./http.ts";

/** Logs are written synchronously, so a kubelet that answers has passed `log`. */
export const healthChecks = ["ping", "log", "syncloop", "device-plugin"] as const;

export type HealthErrors = { [check in (typeof healthChecks)[number]]?: string | undefined };

/**
 * Returns the status code and the body.
 * @param only the check that the path names, if any
 */
export function healthz(
  only: string | undefined,
  query: URLSearchParams,
  runChecks: () => HealthErrors,
): [code: number, body: string] {
  const selected = healthChecks.filter((name) => only === undefined || name === only);
  if (selected.length === 0) throw new HttpError(404, "404 page not found\n");
  const excluded = only === undefined ? query.getAll("exclude").map((name) => name.trim()) : [];
  const errors = runChecks();
  const [error] = selected.flatMap((name) => (excluded.includes(name) ? [] : (errors[name] ?? [])));
  if (error) return [500, error];
  if (only !== undefined || !query.has("verbose")) return [200, "ok"];
  const lines = healthChecks.map(
    (name) => `[+]${name} ${excluded.includes(name) ? "excluded: " : ""}ok`,
  );
  return [200, `${lines.join("\n")}\nhealthz check passed\n`];
}
