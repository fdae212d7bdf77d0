import { Buffer } from "../../../platform/buffer.ts";
import { deepEqual, duplicateIndexes } from "../../equal.ts";
import type * as storage from "../../gen/storage/v1.ts";
import { qualifiedName } from "../../names.ts";
import { age, ageColumn, name, nameColumn, number } from "../../printers/column.ts";
import { validateConditionReason } from "../../validation/conditions.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";
import { validateDriverName } from "./shared.ts";

const MAX_CONDITIONS = 16;
const MAX_REASON = 256;
const MAX_MESSAGE = 1024;
const healthStatuses = ["StorageDegraded", "StorageUnreachable"];

function validateStorageHealth(drivers: readonly storage.StorageHealth[], errors: Errors): void {
  const repeated = duplicateIndexes(drivers.map(({ name }) => name));
  drivers.forEach(({ name, healthConditions: conditions = [] }, i) => {
    const at = `status.storageHealth[${i}]`;
    if (repeated.has(i)) errors.duplicate(at, name);
    validateDriverName(name, `${at}.name`, errors);
    if (conditions.length > MAX_CONDITIONS)
      return errors.tooMany(`${at}.healthConditions`, conditions.length, MAX_CONDITIONS);
    conditions.forEach(({ status, reason, message = "" }, j) => {
      const field = `${at}.healthConditions[${j}]`;
      if (!status) errors.notSupported(`${field}.status`, "", healthStatuses);
      validateConditionReason(reason, `${field}.reason`, errors, MAX_REASON);
      if (Buffer.byteLength(message) > MAX_MESSAGE) errors.tooLong(`${field}.message`, MAX_MESSAGE);
    });
  });
}

export const csiNode: Rules<storage.CSINode> = {
  defaults(node, gates) {
    if (gates.has("CSINodeStatus")) node.status ??= {};
  },
  statusSince: "1.37",
  statusUpdatePreserves: "metadata",
  unconditionalUpdate: false,
  returnDeletedObject: true,
  validate({ spec, status }, errors, old, subresource) {
    if (subresource === "status") return validateStorageHealth(status?.storageHealth ?? [], errors);
    const names = new Set<string>();
    (spec.drivers ?? []).forEach((driver, i) => {
      const at = `spec.drivers[${i}]`;
      validateDriverName(driver.name, `${at}.name`, errors);
      if (names.has(driver.name)) errors.duplicate(`${at}.name`, driver.name);
      names.add(driver.name);
      if (!driver.nodeID) errors.required(`${at}.nodeID`);
      else if (Buffer.byteLength(driver.nodeID) > 256)
        errors.invalid(`${at}.nodeID`, driver.nodeID, "must be 256 characters or less");
      errors.nonNegative(`${at}.allocatable.count`, driver.allocatable?.count);
      const repeated = duplicateIndexes(driver.topologyKeys ?? []);
      (driver.topologyKeys ?? []).forEach((key, j) => {
        if (!key) errors.required(at);
        if (repeated.has(j)) errors.duplicate(at, key);
        errors.invalidEach(at, key, qualifiedName(key));
      });
      const before = old?.spec.drivers?.find((d) => d.name === driver.name);
      // A driver may update its allocatable volume count.
      const mutable = errors.gates.enabled("MutableCSINodeAllocatableCount")
        ? { allocatable: undefined }
        : {};
      if (before && !deepEqual({ ...driver, ...mutable }, { ...before, ...mutable }))
        errors.invalid("spec.drivers", driver, IMMUTABLE);
    });
  },
  table: {
    columns: [nameColumn, number("Drivers"), ageColumn],
    cells: (n) => [name(n), n.spec.drivers?.length ?? 0, age(n)],
  },
};
