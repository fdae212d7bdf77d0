import type { Scale } from "../gen/autoscaling/v1.ts";
import type { KubeObject } from "../object.ts";
import { age, ageColumn, type Column, name, nameColumn, number, type Printer } from "./column.ts";

const tableWith = (first: Column, last: Column): Printer<Scale> => ({
  columns: [
    first,
    number("Desired", "Replicas that are wanted."),
    number("Available", "Replicas that exist."),
    last,
  ],
  cells: (scale) => [
    name(scale),
    scale.spec?.replicas ?? 0,
    scale.status?.replicas ?? 0,
    age(scale),
  ],
});

const builtIn = tableWith({ ...nameColumn, format: "" }, ageColumn);
const custom = tableWith(nameColumn, { ...ageColumn, type: "date" });

/** The table of a kind's scale subresource. */
export const scaleTable = (parent: { definition?: object }): Printer<KubeObject> =>
  parent.definition ? custom : builtIn;
