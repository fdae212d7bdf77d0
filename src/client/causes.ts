// Why a wait takes long, in lines of text.
import type * as core from "../api/gen/core/v1.ts";
import { apiVersion, type KubeObject } from "../api/object.ts";
import { formatExplanations } from "../api/rules/explain/format.ts";
import { explainCluster } from "./explain.ts";
import { builtin, type Collection } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";

export async function causesOf(
  transport: ApiTransport,
  of: Collection,
  object: KubeObject,
  now: number,
): Promise<string[]> {
  const subject = { ...object, apiVersion: apiVersion(of), kind: of.kind };
  const found = await explainCluster(transport, {
    namespace: object.metadata.namespace,
    subject,
    now,
  });
  return found.length > 0 ? formatExplanations(found).split("\n") : [];
}

/** The control plane's components that fail their health checks, in the words of `kubun status`. */
export async function unhealthyComponents(transport: ApiTransport): Promise<string[]> {
  const { items } = await transport.list<core.ComponentStatus>(builtin("v1/ComponentStatus"));
  return items.flatMap(({ metadata, conditions = [] }) =>
    conditions
      .filter(({ status }) => status === "False")
      .map(({ message }) => `${metadata.name} is not healthy: ${message}`),
  );
}
