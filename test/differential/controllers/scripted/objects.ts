// Bodies that several suites create.
import { SCOPE } from "../scenario.ts";

export const LONG_AGO = "2020-01-01T00:00:00Z";
export const HOLD = "example.com/hold";

export const nodeOf = (name: string): string => `${SCOPE}-${name}`;

export const podSpec = (spec: object = {}): object => ({
  containers: [{ name: "c", image: "app" }],
  ...spec,
});

export const template = (spec: object = {}): object => ({
  metadata: { labels: { app: "web" } },
  spec: podSpec(spec),
});

export const runningPod = {
  phase: "Running",
  startTime: LONG_AGO,
  conditions: [{ type: "Ready", status: "True", lastTransitionTime: LONG_AGO }],
  containerStatuses: [
    {
      name: "c",
      image: "app",
      imageID: "",
      ready: true,
      restartCount: 0,
      state: { running: { startedAt: LONG_AGO } },
    },
  ],
};

export const claimSpec = (spec: object = {}): object => ({
  accessModes: ["ReadWriteOnce"],
  resources: { requests: { storage: "1Gi" } },
  ...spec,
});

/** A patch that removes all finalizers. */
export const release = { metadata: { finalizers: null } };

/** The status of a Job that has finished, as the API server demands it. */
export function finishedJob(result: "Complete" | "Failed", time: string): object {
  const types = [result === "Complete" ? "SuccessCriteriaMet" : "FailureTarget", result];
  return {
    startTime: time,
    completionTime: result === "Complete" ? time : undefined,
    conditions: types.map((type) => ({ type, status: "True", lastTransitionTime: time })),
  };
}
