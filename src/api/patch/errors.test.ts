import { expect, test } from "bun:test";
import { goText } from "./errors.ts";

test("a value in an error reads as Go prints it", () => {
  expect(goText({ b: [1, null, undefined], a: "x" })).toBe("map[a:x b:[1 <nil> <nil>]]");
});
