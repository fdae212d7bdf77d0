import type * as storage from "../../gen/storage/v1.ts";
import { dns1123Subdomain } from "../../names.ts";
import { createdAtTable } from "../../printers/column.ts";
import { compareQuantity } from "../../quantity.ts";
import { validateLabelSelector } from "../../validation/meta.ts";
import { nodeTopologyWarnings } from "../../warnings/node-labels.ts";
import type { Rules } from "../model/kind.ts";

export const csiStorageCapacity: Rules<storage.CSIStorageCapacity> = {
  unconditionalUpdate: false,
  immutable: ["nodeTopology", "storageClassName"],
  warnings: (c) => nodeTopologyWarnings(c.nodeTopology, "nodeTopology"),
  validate(c, errors) {
    validateLabelSelector(c.nodeTopology, "nodeTopology", errors);
    if (!c.storageClassName && errors.gates.has("CapacityClassRequired"))
      errors.required("storageClassName");
    else
      errors.invalidEach(
        "storageClassName",
        c.storageClassName ?? "",
        dns1123Subdomain(c.storageClassName ?? ""),
      );
    if (c.capacity !== undefined && compareQuantity(c.capacity, "0") < 0)
      errors.invalid("capacity", c.capacity, "must be greater than or equal to 0");
  },
  table: createdAtTable,
};
