import type { ApiServer, ApiServerOptions } from "../../apiserver/mod.ts";
import { type UserArguments, warnAs } from "../model/in-cluster.ts";

/** Returns an API server that has not started. Throws a UsageError for an invalid argument. */
export async function openApiServer(
  options: ApiServerOptions,
  { args = [], warn = warnAs("kube-apiserver"), ...files }: UserArguments = {},
): Promise<ApiServer> {
  const { ApiServer } = await import("../../apiserver/mod.ts");
  const { controllerRules } = await import("../../controllers/table.ts");
  if (args.length === 0) return new ApiServer({ ...options, controllerRules });
  const { configureApiServer } = await import("./configure.ts");
  const configured = await configureApiServer(options, args, warn, files);
  return new ApiServer({ ...options, ...configured, controllerRules });
}
