import { expect, test } from "bun:test";
import type { KubeObject } from "../../../api/object.ts";
import { pendingOf } from "./pending.ts";

const settled = { observedGeneration: 2, replicas: 3, updatedReplicas: 3, readyReplicas: 3 };

test.each([
  [{}, {}, undefined],
  [{}, { observedGeneration: 1 }, "its controller"],
  [{}, { updatedReplicas: 1 }, "2 old pods to be replaced"],
  [{ paused: true }, { updatedReplicas: 0 }, "the rollout to be resumed"],
  [{ replicas: 0 }, {}, "3 pods to stop"],
  [{ replicas: 5 }, {}, "its pods: 3 of 5 ready"],
])("a Deployment with the spec %j and the status %j waits for %s", (spec, status, expected) => {
  const deployment = {
    metadata: { generation: 2 },
    spec: { replicas: 3, ...spec },
    status: { ...settled, ...status },
  };
  expect(pendingOf("deployments.apps", deployment as KubeObject)).toBe(expected);
});
