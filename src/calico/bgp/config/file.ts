// Parses resources from YAML documents or lists, for use without a cluster.
import { parseDocuments } from "../../../api/config/documents.ts";
import { type Shape, validateShape } from "../../../api/config/shape.ts";
import { type Resources, resourceKeyByKind } from "./resources.ts";

interface Item {
  kind?: string;
  items?: Item[];
}

/**
 * The boolean and integer fields to check, because no API server has validated a file's objects.
 */
const itemShape: Shape = {
  kind: "string",
  items: [{}],
  spec: {
    nodeToNodeMeshEnabled: "boolean",
    keepOriginalNextHop: "boolean",
    disableBGPExport: "boolean",
    listenPort: "integer",
    ttlSecurity: "integer",
    numAllowedLocalASNumbers: "integer",
    ipv4NormalRoutePriority: "integer",
    ipv6NormalRoutePriority: "integer",
  },
};

/** Throws for invalid input, or for a kind that BGP does not use. */
export function parseResources(text: string): Resources {
  const found = Object.fromEntries(
    Object.values(resourceKeyByKind).map((list) => [list, []]),
  ) as unknown as Record<keyof Resources, Item[]>;
  const add = (value: unknown) => {
    const item = validateShape<Item>(value, itemShape, "ignore");
    const { kind = "", items } = item;
    const list = resourceKeyByKind[kind];
    if (list) found[list].push(item);
    else if (kind.endsWith("List") && items)
      for (const inner of items) add({ kind: kind.slice(0, -4) || undefined, ...inner });
    else
      throw new Error(
        `the kind ${JSON.stringify(kind)} is not used by the BGP speaker; supported kinds are ${Object.keys(resourceKeyByKind).join(", ")}`,
      );
  };
  for (const document of parseDocuments(text)) add(document);
  return found as unknown as Resources;
}
