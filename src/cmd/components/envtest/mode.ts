// Settings of envtest's kube-apiserver. They are environment variables, because the test suite
// controls the command-line flags.
import { choice, type Flag, integer, UsageError } from "../../model/flags.ts";

export const envtestMode = choice(
  ["api", "gc", "full"],
  "api",
  "what runs without KUBUN_ENVTEST: api is the API server alone, gc adds garbage collection and namespace deletion, full adds all controllers, the scheduler and a simulated node",
);

export interface EnvtestSettings {
  mode: typeof envtestMode.fallback;
  nodes: number;
}

function variable<T>(name: string, flag: Flag<T>): T {
  const text = process.env[name];
  try {
    return text ? flag.parse(text) : flag.fallback;
  } catch (error) {
    throw new UsageError(`${name}=${text}: ${(error as Error).message}`);
  }
}

/**
 * Whether this etcd belongs to envtest and may run the API server in its process. Throws UsageError
 * for a value that is not valid.
 */
export const envtestSharesProcess = (): boolean =>
  Boolean(process.env.KUBUN_ENVTEST) &&
  variable("KUBUN_ENVTEST_PROCESSES", choice(["shared", "separate"], "shared", "")) === "shared";

/** Throws UsageError for a value that is not valid. */
export const envtestSettings = (): EnvtestSettings => ({
  mode: variable("KUBUN_ENVTEST", envtestMode),
  nodes: variable("KUBUN_ENVTEST_NODES", integer("N", 1, "", [0, 5000])),
});
