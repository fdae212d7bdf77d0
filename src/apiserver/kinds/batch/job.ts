import type * as batch from "../../../api/gen/batch/v1.ts";
import type { Strategy } from "../../registry/registry.ts";

export const job: Strategy<batch.Job> = {
  /**
   * Generates the selector and pod labels from the Job's UID, unless manualSelector is set
   * (pkg/registry/batch/job, generateSelector).
   */
  prepareCreate({ metadata, spec }) {
    const { uid = "", name = "" } = metadata;
    if (!spec?.template || spec.manualSelector) return;
    spec.template.metadata ??= {};
    spec.template.metadata.labels ??= {};
    const { labels } = spec.template.metadata;
    labels["controller-uid"] ??= uid;
    labels["batch.kubernetes.io/controller-uid"] ??= uid;
    labels["job-name"] ??= name;
    labels["batch.kubernetes.io/job-name"] ??= name;
    // A Job without labels gets those of its pod template.
    if (Object.keys(metadata.labels ?? {}).length === 0) metadata.labels = { ...labels };
    spec.selector ??= {};
    spec.selector.matchLabels ??= {};
    spec.selector.matchLabels["batch.kubernetes.io/controller-uid"] ??= uid;
  },
};
