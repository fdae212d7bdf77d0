// Requests that show what admission would do to an object, without storing it.
import type * as core from "../../api/gen/core/v1.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { PROBE_TIMEOUT } from "./probes.ts";

/** It meets the restricted Pod Security Standard, so that it gets as far as the webhooks. */
export const samplePod: core.Pod = {
  metadata: { generateName: "kubun-status-" },
  spec: {
    securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
    containers: [
      {
        name: "pause",
        image: "registry.k8s.io/pause:3.10",
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
      },
    ],
  },
};

/** Resolves with the refusal, with "" for none, or with undefined if the request hangs. */
export function refusalOf(request: Promise<unknown>): Promise<string | undefined> {
  return waitAtMost(
    request.then(
      () => "",
      (error: Error) => (error.name === "TimeoutError" ? undefined : error.message),
    ),
    PROBE_TIMEOUT,
  );
}

export const dryRun = (
  api: ApiTransport,
  target: Target,
  object: object,
): Promise<string | undefined> => refusalOf(api.create(target, object, { dryRun: true }));
