// Reaches the history service over gRPC, or over Connect if the server's URL has a path, as
// Rancher's have.
import type { DescMethod, JsonValue } from "@bufbuild/protobuf";
import { StatusError } from "../../../api/status.ts";
import { HttpTransport, type RestConfig } from "../../../client/http.ts";
import {
  Code,
  ObjectHistory,
  RpcError,
  type Services,
  servicesOf,
} from "../../../client/services.ts";
import { protobufEs } from "../../../rpc/model/protobuf.ts";
import { TIMEOUT } from "./request.ts";

export interface HistoryClient extends Disposable {
  history: Pick<Services["history"], "listChanges" | "forget">;
}

/** Connect's errors are JSON, with the name of a gRPC code. */
function rpcErrorOf(error: unknown): unknown {
  if (!(error instanceof StatusError) || !/^\{"code":"\w+".*\}$/s.test(error.message)) return error;
  const { code, message } = JSON.parse(error.message) as { code: string; message?: string };
  const name = code.replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase());
  return new RpcError(Code[name as keyof typeof Code] ?? Code.Unknown, message ?? code);
}

export function connectHistory(config: RestConfig): HistoryClient {
  if (new URL(config.server).pathname === "/") return servicesOf(config);
  const transport = new HttpTransport(config, { timeout: TIMEOUT });
  const { create, fromJson, toJson } = protobufEs();
  const call =
    ({ name, input, output }: DescMethod) =>
    async (request: object): Promise<never> => {
      const body = toJson(input, create(input, request as Record<string, unknown>));
      const response = await transport
        .post(`/${ObjectHistory.typeName}/${name}`, body)
        .catch((error: unknown) => Promise.reject(rpcErrorOf(error)));
      return fromJson(output, response as JsonValue, { ignoreUnknownFields: true }) as never;
    };
  const { listChanges, forget } = ObjectHistory.method;
  return {
    history: { listChanges: call(listChanges), forget: call(forget) },
    [Symbol.dispose]: () => transport.close(),
  };
}
