// NamespaceLifecycle rejects new objects in missing or terminating namespaces, and the deletion of
// system namespaces.

import type * as core from "../../api/gen/core/v1.ts";
import { forbidden, notFound, StatusError } from "../../api/status.ts";
import type { AdmissionPluginFactory } from "./model/admission.ts";
import { refusal } from "./model/admission.ts";

const immortalNamespaces = new Set(["default", "kube-system", "kube-public"]);

export const namespaceLifecycle: AdmissionPluginFactory = (source) => ({
  async admit({ operation, kind, object }) {
    const name = object.metadata.name ?? "";
    const isNamespace = kind.group === "" && kind.kind === "Namespace";
    if (isNamespace && operation === "delete" && immortalNamespaces.has(name))
      throw forbidden({ resource: "namespaces" }, name, "this namespace may not be deleted");
    if (operation !== "create" || !kind.namespaced) return;
    // Reviews are exempt, because they are never stored.
    if (kind.kind === "LocalSubjectAccessReview") return;
    const namespace = object.metadata.namespace ?? "";
    const found = (await source.get("", "namespaces", undefined, namespace)) as
      | core.Namespace
      | undefined;
    if (!found) throw notFound({ resource: "namespaces" }, namespace);
    if (found.status?.phase !== "Terminating" && !found.metadata.deletionTimestamp) return;
    const error = refusal(
      { kind, object },
      `unable to create new content in namespace ${namespace} because it is being terminated`,
    );
    throw new StatusError({
      ...error.status,
      details: {
        ...error.status.details,
        causes: [
          {
            reason: "NamespaceTerminating",
            message: `namespace ${namespace} is being terminated`,
            field: "metadata.namespace",
          },
        ],
      },
    });
  },
});
