// OwnerReferencesPermissionEnforcement requires permissions on the dependent and the owner to
// change ownerReferences.
import { deepEqual } from "../../api/equal.ts";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { forbidden } from "../../api/status.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionPluginFactory } from "./model/admission.ts";

/** The references that newly set blockOwnerDeletion. */
function newlyBlocking({ object, old }: AdmissionRequest): metaV1.OwnerReference[] {
  const before = new Set(
    (old?.metadata.ownerReferences ?? []).filter((o) => o.blockOwnerDeletion).map((o) => o.uid),
  );
  return (object.metadata.ownerReferences ?? []).filter(
    (o) => o.blockOwnerDeletion && !before.has(o.uid),
  );
}

export const ownerReferencesPermissionEnforcement: AdmissionPluginFactory = (source) => ({
  async validate(request) {
    const { operation, kind, object, old, subresource, context } = request;
    // pods/status is exempt, because it cannot change ownerReferences.
    if (
      operation === "delete" ||
      (kind.group === "" && kind.kind === "Pod" && subresource === "status")
    )
      return;
    if (deepEqual(object.metadata.ownerReferences ?? [], old?.metadata.ownerReferences ?? []))
      return;
    const { user } = context;
    const { namespace, name = "" } = object.metadata;
    const refuse = (why: string) =>
      forbidden({ group: kind.group, resource: kind.plural }, name, why);
    const namespaceField = namespace ? { namespace } : {};
    const dependent = {
      group: kind.group,
      version: kind.version,
      resource: kind.plural,
      name,
      ...namespaceField,
      ...(subresource ? { subresource } : {}),
    };
    if (
      operation !== "create" &&
      !(await source.allowed({ user, verb: "delete", path: "", resource: dependent }))
    )
      throw refuse("cannot set an ownerRef on a resource you can't delete");
    const blocking = newlyBlocking(request);
    const mayFinalize = (resource: {
      group: string;
      version: string;
      resource: string;
      name: string;
      namespace?: string;
    }) =>
      source.allowed({
        user,
        verb: "update",
        path: "",
        resource: { ...resource, subresource: "finalizers" },
      });
    if (
      blocking.length === 0 ||
      (await mayFinalize({ group: "*", version: "*", resource: "*", name: "*" }))
    )
      return;
    for (const ref of blocking) {
      const owner = source.resourceForKind(ref.apiVersion, ref.kind)?.info;
      if (!owner)
        throw refuse(
          `cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion ${ref.apiVersion} Kind ${ref.kind}`,
        );
      const { group, version, plural } = owner;
      if (
        !(await mayFinalize({
          group,
          version,
          resource: plural,
          name: ref.name,
          ...(owner.namespaced ? namespaceField : {}),
        }))
      )
        throw refuse(
          "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on",
        );
    }
  },
});
