// How `kubun clock` and `kubun fault` call proto/kubun/test.

import { Code, RpcError, type Services, servicesOf } from "../../client/services.ts";
import { type ApiSelector, selectedConfig } from "./api-config.ts";
import { UsageError } from "./flags.ts";

export async function withTestServices<T>(
  choice: ApiSelector,
  call: (services: Services) => Promise<T>,
): Promise<T> {
  using services = servicesOf(await selectedConfig(choice));
  try {
    return await call(services);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (error.code === Code.Unimplemented)
      throw new UsageError("the kubeconfig does not lead to a kubun cluster that supports testing");
    const isUsage = [Code.InvalidArgument, Code.FailedPrecondition, Code.NotFound].some(
      (code) => code === error.code,
    );
    throw isUsage ? new UsageError(error.message) : error;
  }
}
