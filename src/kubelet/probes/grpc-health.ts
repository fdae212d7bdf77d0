import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { connect, createClient } from "../../rpc/client.ts";
import {
  Health,
  HealthCheckResponse_ServingStatus as Serving,
} from "../../rpc/gen/grpc/health/v1/health_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import type { ProbeOutcome } from "./outcome.ts";

/** Calls a server's gRPC health check. `timeout` is in milliseconds. */
export async function grpcHealth(
  host: string,
  { port, service = "", mode }: coreV1.GRPCAction,
  timeout: number,
  clock: Clock,
): Promise<ProbeOutcome> {
  // As for HTTPS probes, the certificate is not verified.
  const tls = mode === "TLS" ? { insecureSkipVerify: true } : undefined;
  const channel = connect({ host, port }, { tls, clock });
  try {
    const { status } = await createClient(Health, channel).check({ service }, { timeout });
    if (status === Serving.SERVING) return { ok: true, output: "service healthy" };
    return { ok: false, output: `service unhealthy (responded with "${Serving[status]}")` };
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (error.code === Code.Unimplemented)
      return {
        ok: false,
        output:
          "error: this server does not implement the grpc health protocol (grpc.health.v1.Health)",
      };
    if (error.code === Code.DeadlineExceeded)
      return {
        ok: false,
        output: `timeout: health rpc did not complete within ${timeout / 1000}s`,
      };
    const refused = /refused/i.test(`${error.message} ${String(error.cause ?? "")}`);
    return {
      ok: false,
      output: `error: health rpc probe failed: rpc error: code = ${Code[error.code]} desc = ${error.message}`,
      refused,
    };
  } finally {
    await channel.close();
  }
}
