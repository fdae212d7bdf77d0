// Serves REST, gRPC-Web and Connect requests of the Fetch API, for runtimes in which the API server
// cannot listen.
import { fetchThrough } from "../rpc/fetch-exchange.ts";
import type { GrpcHandlerOptions } from "./grpc/mod.ts";
import { Dispatcher, GRPC_PATH } from "./http/dispatcher.ts";
import type { ApiPeer } from "./http/incoming.ts";
import type { UserInfo } from "./model/request.ts";
import type { App } from "./routes/router.ts";

export interface FetchOptions {
  /** The request's path and query, without the prefix at which the API is mounted. */
  target: string;
  /**
   * The user, if the caller has authenticated the request. Otherwise the API server authenticates
   * it.
   */
  user?: UserInfo | undefined;
}

export class FetchHandler {
  readonly #dispatcher: Dispatcher;
  /** Loaded by the first gRPC call, before that call is dispatched. */
  #grpcModule: typeof import("./grpc/mod.ts") | undefined;

  /** @param requestTimeout milliseconds for a request that is not long-running */
  constructor(
    app: App,
    requestTimeout: number,
    grpcOptions: () => Omit<GrpcHandlerOptions, "shutdownHooks">,
  ) {
    this.#dispatcher = new Dispatcher({
      requestTimeout,
      handler: (request) => app.fetch(request),
      createGrpcHandler: (shutdownHooks) =>
        this.#grpcModule!.createGrpcHandler({ ...grpcOptions(), shutdownHooks }),
    });
  }

  async fetch(request: Request, { target, user }: FetchOptions): Promise<Response> {
    if (GRPC_PATH.test(target)) this.#grpcModule ??= await import("./grpc/mod.ts");
    const peer: ApiPeer = {
      address: "",
      certificate: undefined,
      certificateError: undefined,
      user,
      isInProcess: true,
    };
    return fetchThrough(
      (exchange, fields, end) => this.#dispatcher.request1(exchange, fields, end, peer),
      request,
      target,
    );
  }

  /**
   * Ends watches. Other requests get no time to finish, because a caller may never read its
   * response.
   */
  close(): Promise<void> {
    return this.#dispatcher.drain(0);
  }
}
