// Tracks which kinds have an established CRD, with a single watch.
import type * as apiextensionsV1 from "../../api/gen/apiextensions/v1.ts";
import type { InformerFactory } from "../../client/informer.ts";
import { builtin, type Collection } from "../../client/resources.ts";

const crds = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");

const isServed = ({ status }: apiextensionsV1.CustomResourceDefinition): boolean =>
  status?.conditions?.some((c) => c.type === "Established" && c.status === "True") ?? false;

/** Drops the schemas, which can take megabytes. */
const withoutSchemas = ({
  metadata,
  status,
}: apiextensionsV1.CustomResourceDefinition): apiextensionsV1.CustomResourceDefinition =>
  ({
    metadata,
    status: { conditions: status?.conditions ?? [] },
  }) as unknown as apiextensionsV1.CustomResourceDefinition;

/**
 * Calls `onServed` when a kind's CRD is established, and `onRemoved` when it is deleted. Resolves
 * after the initial sync, for which the caller must start `informers`.
 */
export function watchServedKinds<K extends Collection>(
  informers: InformerFactory,
  kinds: readonly K[],
  { onServed, onRemoved }: { onServed(kind: K): void; onRemoved(kind: K): void },
): Promise<void> {
  const byName = new Map(kinds.map((kind) => [`${kind.resource}.${kind.group}`, kind]));
  const known = new Set<K>();
  const onDefinition = (definition: apiextensionsV1.CustomResourceDefinition) => {
    const kind = byName.get(definition.metadata.name!);
    if (!kind || known.has(kind) || !isServed(definition)) return;
    known.add(kind);
    onServed(kind);
  };
  const informer = informers.for(crds, { keep: withoutSchemas });
  informer.on({
    add: onDefinition,
    update: (_, definition) => onDefinition(definition),
    delete: ({ metadata }) => {
      const kind = byName.get(metadata.name!);
      if (kind && known.delete(kind)) onRemoved(kind);
    },
  });
  return informer.synced;
}
