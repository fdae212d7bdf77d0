import type { ApiServer, ApiServerOptions } from "../../apiserver/mod.ts";
import { type UserArguments, warnAs } from "../model/in-cluster.ts";

/** Returns an API server that has not started. Throws a UsageError for an invalid argument. */
export async function openApiServer(
  options: ApiServerOptions,
  { args = [], warn = warnAs("kube-apiserver"), ...files }: UserArguments = {},
): Promise<ApiServer> {
  const { ApiServer } = await import("../../apiserver/mod.ts");
  if (args.length === 0) return new ApiServer(options);
  const { configureApiServer } = await import("./configure.ts");
  return new ApiServer({ ...options, ...(await configureApiServer(options, args, warn, files)) });
}
