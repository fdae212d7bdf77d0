// How `kubun clock` and `kubun fault` call proto/kubun/test.
import { Code, connectServices, RpcError, type Services } from "../../client/services.ts";
import { UsageError } from "./flags.ts";

/** @param kubeconfig empty for kubectl's default */
export async function withTestServices<T>(kubeconfig: string, call: (services: Services) => Promise<T>): Promise<T> {
  using services = await connectServices({ kubeconfig: kubeconfig || undefined });
  try {
    return await call(services);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (error.code === Code.Unimplemented) throw new UsageError("the kubeconfig does not lead to a kubun cluster that supports testing");
    const isUsage = [Code.InvalidArgument, Code.FailedPrecondition, Code.NotFound].some((code) => code === error.code);
    throw isUsage ? new UsageError(error.message) : error;
  }
}
