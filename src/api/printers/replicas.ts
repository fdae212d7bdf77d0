// The table that ReplicaSets and ReplicationControllers share.
import type * as apps from "../gen/apps/v1.ts";
import type * as core from "../gen/core/v1.ts";
import {
  age,
  ageColumn,
  containerCells,
  name,
  nameColumn,
  number,
  type Printer,
  wide,
} from "./column.ts";

export const replicasTable = <T extends apps.ReplicaSet | core.ReplicationController>(
  formatSelector: (object: T) => string,
): Printer<T> => ({
  columns: [
    nameColumn,
    number("Desired"),
    number("Current"),
    number("Ready"),
    ageColumn,
    wide("Containers"),
    wide("Images"),
    wide("Selector"),
  ],
  cells: (r) => [
    name(r),
    r.spec.replicas ?? 0,
    r.status?.replicas ?? 0,
    r.status?.readyReplicas ?? 0,
    age(r),
    ...containerCells(r.spec.template?.spec),
    formatSelector(r),
  ],
});
