import { expect, test } from "bun:test";
import { isMisspelling, isVariant } from "./likeness.ts";

test.each([
  ["shop-app-auht", true],
  ["shop-ap-auth", true],
  ["shop-app-oauth", true],
  ["app-auth", true],
  ["shop-auth", true],
  ["shop-app-auth-secret", true],
  ["shop-app-auth", false],
  ["shop-app-tls", false],
  ["shop-app-auth-of-db", false],
])("whether %s is nearly shop-app-auth: %p", (name, isNear) => {
  expect(isMisspelling(name, "shop-app-auth") || isVariant(name, "shop-app-auth")).toBe(isNear);
});
