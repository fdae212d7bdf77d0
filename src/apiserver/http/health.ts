// Serves /healthz, /livez and /readyz. Each endpoint runs a list of named checks, and the results
// are exported at /metrics/slis.
import type { HealthResults } from "../../platform/health-results.ts";
import { type Reply, textReply } from "./reply.ts";

/** Returns the failure's reason, or undefined if healthy. */
export type Check = () => string | undefined | Promise<string | undefined>;

export interface HealthChecks {
  readonly live: ReadonlyMap<string, Check>;
  /** The checks of /healthz, if they differ from those of /livez. */
  readonly healthy?: ReadonlyMap<string, Check>;
  readonly ready: ReadonlyMap<string, Check>;
}

/** Serves /healthz, /livez, /readyz and their individual checks. */
export async function health(
  path: string,
  query: URLSearchParams,
  checks: HealthChecks,
  results: HealthResults,
): Promise<Reply | undefined> {
  const [, kind = "", ...parts] = path.split("/");
  const single = parts.length > 0 ? parts.join("/") : undefined;
  const all =
    kind === "readyz" ? checks.ready : (kind === "healthz" && checks.healthy) || checks.live;
  const named = single === undefined ? undefined : all.get(single);
  if (single !== undefined && !named) return undefined;
  const excluded = query.getAll("exclude");
  const unmatched = new Set(excluded);
  const lines: string[] = [];
  let failed = 0;
  for (const [name, check] of single === undefined ? all : [[single, named!] as const]) {
    // Excluding etcd also excludes the per-resource overrides.
    const group = name.replace(/^etcd-override(-readiness)?-\d+$/, "etcd$1");
    if (excluded.includes(name) || excluded.includes(group)) {
      unmatched.delete(name);
      lines.push(`[+]${name} excluded: ok`);
      continue;
    }
    const problem = await check();
    results.add(name, kind, problem === undefined);
    // Only a request for an individual check gets the reason.
    if (problem !== undefined && single !== undefined)
      return textReply(500, `internal server error: ${problem}\n`);
    if (problem === undefined) lines.push(`[+]${name} ok`);
    else {
      failed++;
      lines.push(`[-]${name} failed: reason withheld`);
    }
  }
  if (single === undefined && unmatched.size > 0) {
    const names = [...unmatched].sort().map((name) => JSON.stringify(name));
    lines.push(`warn: some health checks cannot be excluded: no matches for ${names.join()}`);
  }
  const verbose = query.has("verbose");
  if (failed) return textReply(500, `${lines.join("\n")}\n${kind} check failed\n`);
  return textReply(200, verbose ? `${lines.join("\n")}\n${kind} check passed\n` : "ok");
}
