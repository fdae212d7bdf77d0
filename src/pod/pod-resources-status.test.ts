import { expect, test } from "bun:test";
import { defaultGates } from "../testing/default-version.ts";
import { podResourcesStatus } from "./pod-resources-status.ts";

test.each([
  [["107374182400m"], "107374182400m"],
  [["100M", "50M"], "150M"],
  [["1Gi", "512Mi"], "1536Mi"],
])("memory requests of %j keep their quantity in the pod's status", (requests, memory) => {
  const containers = requests.map((each, i) => ({
    name: `c${i}`,
    resources: { requests: { memory: each } },
  }));
  for (const actuated of [undefined, { containers }])
    expect(podResourcesStatus({ containers }, actuated, defaultGates)).toEqual({
      resources: { requests: { memory } },
      allocatedResources: { memory },
    });
});
