import { expect, test } from "bun:test";
import type { Candidate } from "./model.ts";
import { Selectors } from "./selectors.ts";

test("a device object that two drivers' slices share is evaluated with each driver's name", () => {
  const device = { name: "gpu-0" };
  const selectors = new Selectors(false);
  const wanted = [{ cel: { expression: 'device.driver == "b.example.com"' } }];
  const matches = (driver: string) =>
    selectors.match(wanted, { device, driver } as Candidate, "class");
  expect(["a.example.com", "b.example.com", "a.example.com"].map(matches)).toEqual([
    false,
    true,
    false,
  ]);
});
