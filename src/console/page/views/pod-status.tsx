/** @jsxImportSource preact */
// The status of a ready pod that has restarted recently. Its row does not say whether a container
// failed or the node restarted, so the pod is read. Only rows on the screen are rendered.
import type * as core from "../../../api/gen/core/v1.ts";
import { BACKOFF_RESET_MS } from "../../../api/rules/container-failures.ts";
import { getJson } from "../client/api.ts";
import { useLoaded } from "../client/objects.ts";
import type { Row } from "../model/cells.ts";
import { lastExitOf } from "../model/health.ts";
import { type Kind, pathOf } from "../model/kind.ts";

export function RestartedStatus({ kind, row, now }: { kind: Kind; row: Row; now: number }) {
  const { value: pod, problem } = useLoaded(
    (signal) => getJson<core.Pod>(pathOf(kind, row.namespace, row.name), { signal }),
    [row.receivedAt],
  );
  if (!pod) return <span class={problem ? "badge busy" : "badge"}>Running</span>;
  return now - lastExitOf(pod) < BACKOFF_RESET_MS ? (
    <span class="badge busy" title="A container ended recently, and was restarted.">
      Running
    </span>
  ) : (
    <span class="badge good" title="Restarted with its node or its sandbox. No container failed.">
      Running
    </span>
  );
}
