// `check` of the library: what `kubun check` does, as a function.
import type { CheckReport } from "../check/model/report.ts";
import { selectVersions } from "../check/model/request.ts";
import {
  checkArgument,
  checkOptions,
  checkSignal,
  type OptionRules,
} from "../client/check-arguments.ts";
import { isBun, isDeno } from "../platform/runtime/runtime.ts";

/** The options of `check`, which are the flags of `kubun check`. */
export interface CheckOptions {
  /** A Git revision or a path to upgrade from. */
  base?: string;
  /** The values files of a chart. */
  values?: readonly string[];
  /** Values in the syntax of Helm's `--set`, such as "image.tag=v2". */
  set?: readonly string[];
  /** Default: the chart's name, and one other. */
  releaseName?: string;
  /** Whether warnings and assumptions are errors. */
  strict?: boolean;
  /** Paths to install first, such as CRDs, policies, quotas or nodes. */
  with?: readonly string[];
  /** For the release, and for objects that have none. Default "default". */
  namespace?: string;
  /** `["1.36", "1.37"]` or `["all"]`. Default: 1.36 to 1.38. */
  kubernetesVersions?: readonly string[];
  signal?: AbortSignal;
}

const rules: OptionRules<CheckOptions> = {
  isClosed: true,
  types: {
    base: "string",
    values: "array",
    set: "array",
    releaseName: "string",
    strict: "boolean",
    with: "array",
    namespace: "string",
    kubernetesVersions: "array",
    signal: "object",
  },
};

/**
 * Installs, upgrades, drains and uninstalls a chart or manifests on temporary clusters.
 *
 * ```ts
 * const { ok, findings } = await check("./chart", { base: "main" });
 * ```
 * @param paths charts, or kustomizations, files and directories
 * @throws Error if it could not check, such as for a file that is not valid YAML
 */
export async function check(
  paths: string | readonly string[],
  options: CheckOptions = {},
): Promise<CheckReport> {
  const all = [paths].flat();
  for (const path of all) checkArgument("check", "each path", path, "string");
  checkOptions("check", options, rules);
  const { signal } = options;
  if (signal) checkSignal("check", signal);
  signal?.throwIfAborted();
  const request = {
    paths: all,
    base: options.base ?? undefined,
    values: options.values ?? [],
    overrides: (options.set ?? []).map((value) => `--set=${value}`),
    releaseName: options.releaseName ?? undefined,
    strict: options.strict ?? false,
    with: options.with ?? [],
    namespace: options.namespace ?? "default",
    versions: selectVersions(options.kubernetesVersions ?? []),
    cwd: process.cwd(),
    env: { ...process.env },
  };
  const { startCheck } = await (isBun || isDeno
    ? import("./in-process.ts")
    : import("./child-backend.ts"));
  return startCheck(request, signal);
}
