// The attach/detach controller's metrics.
import { deepEqual } from "../../api/equal.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import type { Informer } from "../../client/informer.ts";
import { countFamily, type Labels } from "../../platform/metrics.ts";
import type { ControllerContext } from "../framework/context.ts";
import type { VolumeToAttach } from "./core.ts";

type Attachment = storage.VolumeAttachment;

const pluginOf = (driver: string): string => `kubernetes.io/csi:${driver}`;

/** @param desired each volume once for each node that needs it */
export function attachmentCounts(
  desired: readonly VolumeToAttach[],
  attachments: readonly Attachment[],
): string {
  const labels = (driver: string, state: string): Labels => ({
    plugin_name: pluginOf(driver),
    state,
  });
  return countFamily(
    "attachdetach_controller_total_volumes",
    "Number of attachments that pods need and that nodes have, by plugin.",
    [
      ...desired.map(({ csi }) => labels(csi.driver, "desired_state_of_world")),
      ...attachments
        .filter(({ status }) => status?.attached)
        .map(({ spec }) => labels(spec.attacher, "actual_state_of_world")),
    ],
  );
}

/** Records storage_operation_duration_seconds, from the changes of VolumeAttachments. */
export function timeAttachments(
  { clock, controllerMetrics }: ControllerContext,
  attachments: Informer<Attachment>,
): void {
  /** When the attacher's current try began, by the attachment's UID. */
  const since = new Map<string, number>();
  const begin = ({ metadata }: Attachment): void => void since.set(metadata.uid!, clock.elapsed());
  const record = ({ metadata, spec }: Attachment, operation: string, status: string): void => {
    const seconds = (clock.elapsed() - (since.get(metadata.uid!) ?? clock.elapsed())) / 1000;
    controllerMetrics?.attachOperations.observe(seconds, {
      migrated: "false",
      operation_name: `volume_${operation}`,
      status,
      volume_plugin: pluginOf(spec.attacher),
    });
  };
  attachments.on({
    add: begin,
    update(before, after) {
      if (!before.status?.attached && after.status?.attached) record(after, "attach", "success");
      if (!before.metadata.deletionTimestamp && after.metadata.deletionTimestamp) begin(after);
      for (const operation of ["attach", "detach"] as const) {
        const error = after.status?.[`${operation}Error`];
        if (!error || deepEqual(error, before.status?.[`${operation}Error`])) continue;
        record(after, operation, "fail-unknown");
        begin(after);
      }
    },
    delete(attachment) {
      // Without a finalizer, it went as soon as its deletion was asked for.
      if (!attachment.metadata.deletionTimestamp) begin(attachment);
      record(attachment, "detach", "success");
      since.delete(attachment.metadata.uid!);
    },
  });
}
