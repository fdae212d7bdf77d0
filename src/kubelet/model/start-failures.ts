// The kubelet's recent failures to start pods, apart from those that a pod's own spec explains. Pure.
import type * as core from "../../api/gen/core/v1.ts";
import type { ComponentFinding } from "../../platform/component.ts";

/** What has to succeed for a pod to start. A volume or a container has its name. */
export type StartStep = "sandbox" | `volume ${string}` | `container ${string}`;

/** Milliseconds. It is longer than the longest back-off, so a failure that repeats stays. */
const LIFETIME = 360_000;

/** How runtimes report a wrong command, directory, user, mount, profile, sysctl or limit. */
const SPEC_ERROR =
  /exec: |executable file|open executable|no command specified|chdir|(find|no such|no) (user|group)|error mounting|mount `|seccomp profile|apparmor (profile not|is not)|sysctl|RuntimeClass|no runtime for|host ?port|memory limit|OOM-killed/i;
/**
 * Most volumes fail for a missing object or a driver. These are the errors of the node itself.
 * ENOSPC is not, because a memory limit sets the size of a tmpfs.
 */
const SYSTEM_ERROR = /\b(EROFS|EDQUOT|EIO|EMFILE|ENFILE|ENOMEM|EPERM)\b/;

/** A missing hostPath is a mistake in the pod's spec, but the path of a bound claim had its data. */
function describeLostData(pod: core.Pod, step: StartStep, message: string): string | undefined {
  const path =
    /hostPath type check failed: (.+) is not a/.exec(message)?.[1] ??
    /: path "(.+)" does not exist$/.exec(message)?.[1];
  const volume = path && pod.spec.volumes?.find(({ name }) => step === `volume ${name}`);
  if (!volume || volume.hostPath) return undefined;
  return `${path}, which has the data of its PersistentVolume, is missing: mount or restore it`;
}

interface Failure {
  pod: core.Pod;
  step: StartStep;
  message: string;
  at: number;
  /** Whether another pod has got a sandbox since this step first failed. */
  isIsolated: boolean;
}

const workloadOf = ({ pod: { metadata } }: Failure): string | undefined =>
  metadata.ownerReferences?.[0]?.uid ?? metadata.uid;

const titleOf = ({ pod: { metadata } }: Failure): string =>
  `pod ${metadata.namespace}/${metadata.name}`;

export class StartFailures {
  /** By pod and step, the oldest first. */
  readonly #failures = new Map<string, Failure>();

  /** @param now monotonic milliseconds */
  failed(pod: core.Pod, step: StartStep, message: string, now: number): void {
    const key = `${pod.metadata.uid} ${step}`;
    const isIsolated = this.#failures.get(key)?.isIsolated ?? false;
    this.#failures.delete(key);
    this.#expire(now);
    const lostData = describeLostData(pod, step, message);
    if (step.startsWith("volume") && !lostData && !SYSTEM_ERROR.test(message)) return;
    if (step.startsWith("container") && SPEC_ERROR.test(message)) return;
    this.#failures.set(key, { pod, step, message: lostData ?? message, at: now, isIsolated });
  }

  succeeded(pod: core.Pod, step: StartStep): void {
    this.#failures.delete(`${pod.metadata.uid} ${step}`);
    if (step === "sandbox")
      for (const failure of this.#failures.values()) failure.isIsolated = true;
  }

  /** @param uids the pods that the node still has */
  findings(uids: ReadonlySet<string | undefined>, now: number): ComponentFinding[] {
    this.#expire(now);
    const current = [...this.#failures.values()].filter(({ pod }) => uids.has(pod.metadata.uid));
    const sandboxes = current.filter(({ step }) => step === "sandbox");
    const unexplained = sandboxes.filter(
      (each) => !each.isIsolated && !SPEC_ERROR.test(each.message),
    );
    const sandbox = unexplained.at(-1) ?? sandboxes.at(-1);
    const other = current.findLast(({ step }) => step !== "sandbox");
    const findings: ComponentFinding[] = [];
    if (sandbox) {
      const failsUnrelatedPods = new Set(unexplained.map(workloadOf)).size > 1;
      findings.push({
        code: failsUnrelatedPods ? "NodeCannotStartPods" : "PodSandboxFailing",
        detail: `${titleOf(sandbox)}: ${sandbox.message}`,
      });
    }
    if (other)
      findings.push({
        code: "PodStartFailing",
        detail: `${other.step} of ${titleOf(other)}: ${other.message}`,
      });
    return findings;
  }

  #expire(now: number): void {
    for (const [key, { at }] of this.#failures) {
      if (now - at < LIFETIME) return;
      this.#failures.delete(key);
    }
  }
}
