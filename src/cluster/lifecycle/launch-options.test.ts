import { expect, test } from "bun:test";
import { decodeRequest, upCommand } from "./launch-options.ts";

test.each([1, 2768])("a request with %d port mappings fits into one argument", (count) => {
  const portMappings = Array.from({ length: count }, (_, i) => ({
    node: "kind-worker",
    nodePort: 30_000 + i,
    hostPort: 30_000 + i,
  }));
  const argument = upCommand("/data", { portMappings }, { detach: true, verbosity: 0 }).find(
    (word) => word.startsWith("--request="),
  )!;
  expect(argument.length).toBeLessThan(65_536);
  expect(decodeRequest(argument.slice("--request=".length))).toEqual({ portMappings });
});
