// Lists through the CRI's streaming calls, which have no limit on the size of a whole list
// (KEP-5825).

import * as pb from "../../rpc/gen/cri/runtime_pb.ts";
import { create } from "../../rpc/model/protobuf.ts";
import { type Client, Code, RpcError } from "../../rpc/model/types.ts";
import { metrics } from "../model/metrics.ts";

type Runtime = Client<typeof pb.RuntimeService>;
type Images = Client<typeof pb.ImageService>;

/**
 * Creates the list function of one service. As upstream, after one Unimplemented error all of its
 * lists use the unary calls.
 */
function lister() {
  let isSupported = true;
  return async <Batch, Response>(
    operation: string,
    stream: () => AsyncIterable<Batch>,
    join: (batches: Batch[]) => Response,
    unary: () => Promise<Response>,
  ): Promise<Response> => {
    if (!isSupported) return unary();
    const count = (result: string) =>
      metrics.listStreams.inc(1, { operation_type: operation, result });
    try {
      const response = join(await Array.fromAsync(stream()));
      count("success");
      return response;
    } catch (error) {
      const isMissing = error instanceof RpcError && error.code === Code.Unimplemented;
      count(isMissing ? "fallback" : "error");
      if (!isMissing) throw error;
      isSupported = false;
      return unary();
    }
  };
}

/** Wraps the client so that the kubelet's list calls stream. */
export function streamingRuntime(client: Runtime): Runtime {
  const list = lister();
  return {
    ...client,
    listPodSandbox: (request, options) =>
      list(
        "list_podsandbox",
        () => client.streamPodSandboxes({ filter: request.filter }, options),
        (all) =>
          create(pb.ListPodSandboxResponseSchema, {
            items: all.flatMap((batch) => batch.podSandboxes),
          }),
        () => client.listPodSandbox(request, options),
      ),
    listContainers: (request, options) =>
      list(
        "list_containers",
        () => client.streamContainers({ filter: request.filter }, options),
        (all) =>
          create(pb.ListContainersResponseSchema, {
            containers: all.flatMap((batch) => batch.containers),
          }),
        () => client.listContainers(request, options),
      ),
    listContainerStats: (request, options) =>
      list(
        "list_container_stats",
        () => client.streamContainerStats({ filter: request.filter }, options),
        (all) =>
          create(pb.ListContainerStatsResponseSchema, {
            stats: all.flatMap((batch) => batch.containerStats),
          }),
        () => client.listContainerStats(request, options),
      ),
  };
}

export function streamingImages(client: Images): Images {
  const list = lister();
  return {
    ...client,
    listImages: (request, options) =>
      list(
        "list_images",
        () => client.streamImages({ filter: request.filter }, options),
        (all) =>
          create(pb.ListImagesResponseSchema, { images: all.flatMap((batch) => batch.images) }),
        () => client.listImages(request, options),
      ),
  };
}
