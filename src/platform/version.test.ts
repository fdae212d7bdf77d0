import { expect, test } from "bun:test";
import manifest from "../../package.json";
import { VERSION } from "./version.ts";

test("VERSION matches package.json", () => {
  expect(VERSION).toBe(manifest.version);
});
