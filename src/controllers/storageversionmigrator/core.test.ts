import { expect, test } from "bun:test";
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import { crdStatus } from "./core.ts";

const spec = { versions: [{ name: "v1" }, { name: "v2", storage: true }] };
const definition = (generation: number, status?: object) =>
  ({ metadata: { generation }, spec, status }) as CustomResourceDefinition;
const started = crdStatus(definition(1), "a", "Running", 0);

test("storedVersions are trimmed only by a successful migration that saw the CRD unchanged", () => {
  expect(crdStatus(definition(1, started), "a", "Succeeded", 0)?.storedVersions).toEqual(["v2"]);
  expect(crdStatus(definition(1, started), "a", "Failed", 0)).toEqual({
    conditions: [expect.objectContaining({ reason: "MigrationFailed" })],
  });
  expect(crdStatus(definition(2, started), "a", "Succeeded", 0)).toEqual({
    conditions: [
      expect.objectContaining({
        status: "False",
        message: expect.stringContaining("generation mismatch"),
      }),
    ],
  });
});

test("a migration leaves the CRD alone once a later one has started", () => {
  const later = crdStatus(definition(2, started), "b", "Running", 0);
  expect(crdStatus(definition(2, later), "a", "Succeeded", 0)).toBeUndefined();
});
