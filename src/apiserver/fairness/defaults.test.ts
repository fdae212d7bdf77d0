import { expect, test } from "bun:test";
import { AUTOUPDATE, defaultSchemas, reconcileFlowControlObject } from "./defaults.ts";

test.each([
  ["global-default", "true", 2, "true", true],
  ["global-default", "false", 1, "false", false],
  ["global-default", undefined, 1, "false", false],
  ["global-default", "maybe", 2, "false", false],
  ["catch-all", "false", 2, "true", true],
])("%s with autoupdate %p in generation %d", (name, stated, generation, marked, isRestored) => {
  const wanted = defaultSchemas.find(({ metadata }) => metadata.name === name)!;
  const annotations: Record<string, string> = stated ? { [AUTOUPDATE]: stated } : {};
  const live = {
    metadata: { name, generation, annotations },
    spec: { ...wanted.spec, matchingPrecedence: 7 },
  };
  const { metadata, spec } = reconcileFlowControlObject(live, wanted) ?? live;
  expect(metadata.annotations).toEqual({ [AUTOUPDATE]: marked });
  expect(spec).toEqual(isRestored ? wanted.spec : live.spec);
});
