// Labels legacy token Secrets with the date of their last use, so that unused ones can be cleaned
// up.
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { LAST_USED_LABEL, TOKEN_TRACKING_CONFIG_MAP } from "../../../api/rules/account-secrets.ts";
import { isNotFound, notFound } from "../../../api/status.ts";
import { logger } from "../../../platform/log.ts";
import type { MutableObject } from "../../model/object.ts";
import { loopbackUser } from "../../model/request.ts";
import type { Registry } from "../../registry/registry.ts";
import { update } from "../../registry/write.ts";

const log = logger("kube-apiserver");
const context = { user: loopbackUser, fieldManager: "kube-apiserver" };

/** The ConfigMap that records when tracking began. */
export const tokenTrackingConfigMap = (now: number): core.ConfigMap & Record<string, unknown> => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name: TOKEN_TRACKING_CONFIG_MAP, namespace: "kube-system" },
  data: { since: new Date(now).toISOString().slice(0, 10) },
});

/** Returns a function to call on each use of a Secret. It updates the label at most once a day. */
export function createLegacyTokenTracker(registry: () => Registry): (secret: KubeObject) => void {
  const lastLabeledDay = new Map<string, string>();
  return ({ metadata }) => {
    const day = new Date(registry().now()).toISOString().slice(0, 10);
    const { namespace, name = "", uid = "", labels } = metadata;
    if (labels?.[LAST_USED_LABEL] === day || lastLabeledDay.get(uid) === day) return;
    lastLabeledDay.set(uid, day);
    const labelled = (current: KubeObject | undefined) => {
      if (current?.metadata.uid !== uid) throw notFound({ resource: "secrets" }, name);
      return {
        ...current,
        metadata: {
          ...current.metadata,
          labels: { ...current.metadata.labels, [LAST_USED_LABEL]: day },
        },
      } as MutableObject;
    };
    update(
      registry(),
      registry().resources.mustFind("", "v1", "secrets"),
      context,
      namespace,
      name,
      labelled,
    ).catch((error: Error) => {
      if (!isNotFound(error))
        log.warn("Failed to label the legacy service account token with its last-used date", {
          secret: `${namespace}/${name}`,
          err: error.message,
        });
    });
  };
}
