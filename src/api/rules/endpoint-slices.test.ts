import { expect, test } from "bun:test";
import { serviceKeyOf } from "./endpoint-slices.ts";

test("a slice belongs to the Service that its label names, in its namespace", () => {
  const slice = (labels?: Record<string, string>) => ({
    metadata: { name: "web-x2b4c", namespace: "shop", labels },
    addressType: "IPv4" as const,
    endpoints: [],
  });
  expect(serviceKeyOf(slice({ "kubernetes.io/service-name": "web" }))).toBe("shop/web");
  expect([slice(), slice({ "kubernetes.io/service-name": "" })].map(serviceKeyOf)).toEqual([
    undefined,
    undefined,
  ]);
});
