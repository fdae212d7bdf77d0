// Reads task exits from containerd's native events API, because version 1.6 lacks CRI events. The
// stream also ends when containerd exits.
import { type Channel, createClient } from "../../rpc/client.ts";
import { Events } from "../../rpc/gen/containerd/events_pb.ts";
import { TaskExitSchema } from "../../rpc/gen/containerd/task_pb.ts";
import { fromBinary } from "../../rpc/model/protobuf.ts";
import { NAMESPACE } from "./store.ts";

const filters = [`topic=="/tasks/exit",namespace==${NAMESPACE}`];

/**
 * Yields the ID of each container or sandbox whose init process exits. Ends or throws when
 * containerd exits.
 */
export async function* exitedContainers(
  channel: Channel,
  signal: AbortSignal,
): AsyncGenerator<string> {
  for await (const { event } of createClient(Events, channel).subscribe(
    { filters: filters },
    { signal },
  )) {
    if (event === undefined) continue;
    const { containerId, id } = fromBinary(TaskExitSchema, event.value);
    if (id === containerId) yield containerId;
  }
}
