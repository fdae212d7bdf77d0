import { UsageError } from "../../api/options/usage-error.ts";
import type { Scheduler, SchedulerOptions } from "../../scheduler/mod.ts";
import type { UserArguments } from "../model/in-cluster.ts";

/**
 * Returns a function that creates the instance for one term as leader. That function throws a
 * UsageError for invalid profiles, which names their `source`.
 */
export async function openScheduler(
  base: SchedulerOptions & { source?: string },
  { config, ...given }: UserArguments & { config?: object | undefined } = {},
): Promise<() => Scheduler> {
  const { Scheduler } = await import("../../scheduler/mod.ts");
  const flags = given.args?.length || config ? await import("./flags.ts") : undefined;
  const { source, ...options } = { ...base, ...(await flags?.configureScheduler(config, given)) };
  return () => {
    try {
      return new Scheduler(options);
    } catch (error) {
      throw source ? new UsageError(`${source}: ${(error as Error).message}`) : error;
    }
  };
}
