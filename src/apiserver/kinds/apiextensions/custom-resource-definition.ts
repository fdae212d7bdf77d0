import { copy, deepEqual, deepFreeze } from "../../../api/equal.ts";
import { defaultGates } from "../../../api/features/gates.ts";
import type * as apiextensions from "../../../api/gen/apiextensions/v1.ts";
import { customResourceDefinition as rules } from "../../../api/kinds/apiextensions/custom-resource-definition.ts";
import { timestamp } from "../../../api/rules/time.ts";
import type { Strategy } from "../../registry/registry.ts";

const { defaults } = rules;

type Definition = apiextensions.CustomResourceDefinition;

/** Versions that objects may lie in the store in; nobody but an administrator says when they no longer do. */
function noteStorage({ spec, status }: Definition): Definition["status"] {
  const stored = spec.versions?.find((v) => v.storage)?.name;
  const before = status?.storedVersions ?? [];
  return stored === undefined || before.includes(stored) ? status : { ...status, storedVersions: [...before, stored] };
}

export const customResourceDefinition: Strategy<Definition> = {
  versions: {
    // Older versions of kubun stored definitions as they came.
    show(stored) {
      const definition = copy(stored) as Definition;
      defaults?.(definition, defaultGates);
      return deepEqual(definition, stored) ? stored : deepFreeze(definition);
    },
    store: (definition) => definition,
  },
  prepareCreate(definition) {
    definition.status = noteStorage(definition);
  },
  prepareUpdate(next) {
    next.status = noteStorage(next);
  },
  async validate(definition, old, door, { warn }, gates) {
    // Clusters without definitions do without what checks them.
    const [{ checkDefinition, checkDefinitionStatus }, { schemaWarnings }] = await Promise.all([
      import("../../customresources/definition/validate.ts"),
      import("../../customresources/definition/warnings.ts"),
    ]);
    if (door === "status") return checkDefinitionStatus(definition);
    const errors = checkDefinition(definition, old, gates);
    if (warn && errors.length === 0) for (const text of schemaWarnings(definition, old, gates)) warn(text);
    return errors;
  },
  cleanup: "customresourcecleanup.apiextensions.k8s.io",
  markDeleted(definition) {
    const terminating = {
      type: "Terminating",
      status: "True",
      lastTransitionTime: timestamp(Date.now()),
      reason: "InstanceDeletionPending",
      message: "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
    };
    const others = (definition.status?.conditions ?? []).filter((c) => c.type !== terminating.type);
    definition.status = { ...definition.status, conditions: [...others, terminating] };
  },
};
