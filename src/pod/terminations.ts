// The terminations between two statuses of a pod, for kubelet_terminated_containers_total.
import type * as coreV1 from "../api/gen/core/v1.ts";

/** The metric's labels. */
export type Termination = Record<"container_type" | "exit_code" | "reason", string>;

const lists = [
  ["init_container", "initContainerStatuses"],
  ["container", "containerStatuses"],
  ["ephemeral_container", "ephemeralContainerStatuses"],
] as const;

/** The runs that `after` shows as terminated, and `before` does not. */
export function newTerminations(
  before: coreV1.PodStatus | undefined,
  after: coreV1.PodStatus,
): Termination[] {
  return lists.flatMap(([type, field]) =>
    (after[field] ?? []).flatMap(({ name, state, restartCount }) => {
      const old = before?.[field]?.find((status) => status.name === name);
      // A run that ends at once may never be shown as running.
      const isKnown = old?.state?.terminated !== undefined && old.restartCount === restartCount;
      if (!state?.terminated || isKnown) return [];
      const { exitCode, reason = "" } = state.terminated;
      return { container_type: type, exit_code: String(exitCode), reason };
    }),
  );
}
