import { expect, test } from "bun:test";
import { defaultGates } from "../../testing/default-version.ts";
import { withCondition } from "./core.ts";

test("a migration that was resumed has one Running condition, which its end makes false", () => {
  let migration = { metadata: {}, spec: {} } as Parameters<typeof withCondition>[0];
  for (const type of ["Running", "Running", "Succeeded"] as const)
    migration = withCondition(migration, type, 0, defaultGates);
  expect(migration.status?.conditions).toMatchObject([
    { type: "Running", status: "False" },
    { type: "Succeeded", status: "True" },
  ]);
});
