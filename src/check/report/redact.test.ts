import { expect, test } from "bun:test";
import { secretValuesIn } from "./redact.ts";

test("a number is a secret by its name, unless that is the name of a quantity", () => {
  const values = {
    keycloak: { port: 8080, replicaCount: 2 },
    auth: { tokenTTL: 604_800, passwordLength: 32, password: 123_456 },
    passwords: { admin: 654_321, support: 111_222 },
  };
  expect(secretValuesIn(values)).toEqual(["123456", "654321", "111222"]);
});
