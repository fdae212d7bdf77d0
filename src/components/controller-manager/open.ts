import type { ControllerManager } from "../../controllers/mod.ts";
import { type UserArguments, warnAs } from "../model/in-cluster.ts";
import type { configureControllers } from "./flags.ts";

export type ControllerOptions = ConstructorParameters<typeof ControllerManager>[0];
export type ControllerArguments = Awaited<ReturnType<typeof configureControllers>>;

/** Returns a function that creates the instance for one term as leader. */
export async function openControllerManager(
  optionsOf: (fromArguments?: ControllerArguments) => ControllerOptions,
  { args = [], cluster = {}, warn = warnAs("kube-controller-manager") }: UserArguments = {},
): Promise<() => ControllerManager> {
  const { ControllerManager } = await import("../../controllers/mod.ts");
  const flags = args.length > 0 ? await import("./flags.ts") : undefined;
  const fromArguments = await flags?.configureControllers(args, cluster, warn);
  return () => new ControllerManager(optionsOf(fromArguments));
}
