// componentstatuses and bindings: resources of the core group that are not stored.

import type * as coordination from "../../api/gen/coordination/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { kindNamed } from "../../api/kinds/mod.ts";
import type { KubeObject } from "../../api/object.ts";
import { type Health, holderHealth } from "../../api/rules/leases.ts";
import { parseFieldSelector, parseLabelSelector } from "../../api/rules/selectors.ts";
import { badRequest } from "../../api/status.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { ListOptions } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import type { Explainers } from "../model/explainers.ts";
import { runAdmission } from "../registry/admit.ts";
import type { Registry } from "../registry/registry.ts";
import { parseSelector, unknownFieldSelectorError } from "../registry/select.ts";
import { checkNamespace } from "../registry/steps.ts";
import { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import { binding } from "../subresources/binding.ts";
import type { VirtualResource } from "./virtual.ts";

const healthOf = (problem: string | undefined): Health => ({
  healthy: !problem,
  message: problem ?? "",
});

function entryOf(name: string, { healthy, message }: Health): Entry {
  const status = healthy === undefined ? "Unknown" : healthy ? "True" : "False";
  const object = {
    kind: "ComponentStatus",
    apiVersion: "v1",
    metadata: { name },
    conditions: [{ type: "Healthy", status, message: healthy ? "ok" : message }],
  };
  return new Entry(name, 0, object as KubeObject);
}

/**
 * @param colocated the components in this process. Upstream probes their default ports, which here
 *   may be another cluster's.
 */
export function coreVirtualResources(
  registry: Registry,
  { store, explainers }: { store: StoreClient; explainers?: Explainers },
  colocated: readonly Component[],
): VirtualResource[] {
  const componentHealth = async (name: string): Promise<Health> => {
    const component = colocated.find((c) => c.name === name);
    if (component) return healthOf(component.notReady());
    const { watchCache } = registry.resources.mustFind("coordination.k8s.io", "v1", "leases");
    const lease = watchCache.get(objectKey("kube-system", name))?.object as
      | coordination.Lease
      | undefined;
    const published = holderHealth(lease, registry.now());
    if (published.healthy) return published;
    // Those of a local cluster hold no Lease, but can be asked.
    const { components = [] } = (await explainers?.health?.()) ?? {};
    return components.find((c) => c.name === name) ?? published;
  };
  const list = async ({ labelSelector = "", fieldSelector = "" }: ListOptions) => {
    const labels = parseSelector(parseLabelSelector, labelSelector);
    const fields = parseSelector(parseFieldSelector, fieldSelector);
    for (const { field } of fields.requirements)
      if (!/^metadata\.name(space)?$/.test(field)) throw unknownFieldSelectorError(field);
    const isSelected = ({ key }: Entry): boolean =>
      labels.matches({}) && fields.matches((field) => (field === "metadata.name" ? key : ""));
    const entries = await Promise.all(
      ["controller-manager", "scheduler"].map(async (name) =>
        entryOf(name, await componentHealth(`kube-${name}`)),
      ),
    );
    const problem = await store.status().then(
      ({ errors }) => errors[0],
      (error: Error) => error.message,
    );
    const all = [entryOf("etcd-0", healthOf(problem)), ...entries];
    return { entries: all.filter(isSelected), resourceVersion: "" };
  };
  const bindingKind = kindNamed("v1/Binding");
  return [
    { info: kindNamed("v1/ComponentStatus"), list },
    {
      info: bindingKind,
      async create(context, target, object) {
        const { name } = object.metadata;
        if (!name) throw badRequest("a binding must name its pod");
        const pods = registry.resources.mustFind("", "v1", "pods");
        const podTarget = { ...target, resource: "pods", subresource: "binding", name };
        checkNamespace(pods, object, target.namespace);
        // Admission sees this resource, not the pod's subresource.
        const resource = { ...pods, info: bindingKind };
        const attributes = { operation: "create", resource, bodyKind: bindingKind } as const;
        const admitted = await runAdmission(registry, { ...attributes, context, object });
        const inner = { ...context, skipAdmission: true };
        return binding.create!(registry, pods, inner, podTarget, admitted as core.Binding);
      },
    },
  ];
}
