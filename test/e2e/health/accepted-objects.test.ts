// No object that the API accepts stops the others: a sample of accepted-objects-matrix.test.ts.
import { test } from "bun:test";
import { testAcceptedObjects } from "../support/accepted-objects.ts";

test("a new application works beside generated objects", () => testAcceptedObjects([], 250));
