// Applies an autoscaler's stabilization windows and scaling policies
// (k8s.io/kubernetes/pkg/controller/podautoscaler, horizontal.go).
import type * as autoscaling from "../../api/gen/autoscaling/v2.ts";

type Rules = autoscaling.HPAScalingRules;

interface TimestampedReplicas {
  at: number;
  replicas: number;
}

export interface ReplicaCounts {
  current: number;
  desired: number;
  min: number;
  max: number;
}

export interface NormalizedReplicas {
  replicas: number;
  ableToScale: [reason: string, message: string];
  limited: boolean;
  limitReason: [reason: string, message: string];
}

const withinRange: NormalizedReplicas["limitReason"] = [
  "DesiredWithinRange",
  "the desired count is within the acceptable range",
];
const tooMany: NormalizedReplicas["limitReason"] = [
  "TooManyReplicas",
  "the desired replica count is more than the maximum replica count",
];
const tooFew: NormalizedReplicas["limitReason"] = [
  "TooFewReplicas",
  "the desired replica count is less than the minimum replica count",
];
const scaleUpLimit: NormalizedReplicas["limitReason"] = [
  "ScaleUpLimit",
  "the desired replica count is increasing faster than the maximum scale rate",
];
const scaleDownLimit: NormalizedReplicas["limitReason"] = [
  "ScaleDownLimit",
  "the desired replica count is decreasing faster than the maximum scale rate",
];
const readyForNewScale: NormalizedReplicas["ableToScale"] = [
  "ReadyForNewScale",
  "recommended size matches current size",
];
const scaleDownStabilized: NormalizedReplicas["ableToScale"] = [
  "ScaleDownStabilized",
  "recent recommendations were higher than current one, applying the highest recent recommendation",
];
const scaleUpStabilized: NormalizedReplicas["ableToScale"] = [
  "ScaleUpStabilized",
  "recent recommendations were lower than current one, applying the lowest recent recommendation",
];

const longestPolicyPeriod = ({ policies = [] }: Rules = {}): number =>
  Math.max(0, ...policies.map((p) => p.periodSeconds)) * 1000;

/** One autoscaler's recent recommendations and scale events. Times are in milliseconds. */
export class ScaleHistory {
  #recommendations: TimestampedReplicas[] = [];
  #scaleUpEvents: TimestampedReplicas[] = [];
  #scaleDownEvents: TimestampedReplicas[] = [];

  /**
   * The initial size counts as a recommendation, so that a restarted controller does not scale down
   * at once.
   */
  recordInitialRecommendation(now: number, replicas: number): void {
    if (this.#recommendations.length === 0) this.#recommendations.push({ at: now, replicas });
  }

  storeScaleEvent(
    now: number,
    from: number,
    to: number,
    behavior: autoscaling.HorizontalPodAutoscalerBehavior | undefined,
  ): void {
    if (!behavior) return;
    this.#scaleUpEvents = this.#scaleUpEvents.filter(
      (e) => e.at >= now - longestPolicyPeriod(behavior.scaleUp),
    );
    this.#scaleDownEvents = this.#scaleDownEvents.filter(
      (e) => e.at >= now - longestPolicyPeriod(behavior.scaleDown),
    );
    (to > from ? this.#scaleUpEvents : this.#scaleDownEvents).push({
      at: now,
      replicas: Math.abs(to - from),
    });
  }

  /** `window` is the default scale-down stabilization window. */
  normalizeDesiredReplicas(
    now: number,
    range: ReplicaCounts,
    window: number,
    behavior?: autoscaling.HorizontalPodAutoscalerBehavior,
  ): NormalizedReplicas {
    return behavior
      ? this.#normalizeWithBehaviors(now, range, window, behavior)
      : this.#normalizeWithDefaults(now, range, window);
  }

  #recordRecommendation(now: number, desired: number, since: number): void {
    this.#recommendations = this.#recommendations.filter((w) => w.at >= since);
    this.#recommendations.push({ at: now, replicas: desired });
  }

  #normalizeWithDefaults(
    now: number,
    { current, desired, min, max }: ReplicaCounts,
    window: number,
  ): NormalizedReplicas {
    const recent = this.#recommendations.filter((w) => w.at >= now - window);
    const stabilized = Math.max(desired, ...recent.map((w) => w.replicas));
    this.#recordRecommendation(now, desired, now - window);
    const ableToScale = stabilized === desired ? readyForNewScale : scaleDownStabilized;
    // Scale up to at most twice the current replicas (or to 4), to limit the effect of a wrong
    // metric.
    const scaleLimit = Math.max(2 * current, 4);
    const upperBound = Math.min(max, scaleLimit);
    if (stabilized < min) return { replicas: min, ableToScale, limited: true, limitReason: tooFew };
    if (stabilized > upperBound)
      return {
        replicas: upperBound,
        ableToScale,
        limited: true,
        limitReason: max > scaleLimit ? scaleUpLimit : tooMany,
      };
    return { replicas: stabilized, ableToScale, limited: false, limitReason: withinRange };
  }

  #normalizeWithBehaviors(
    now: number,
    { current, desired, min, max }: ReplicaCounts,
    window: number,
    behavior: autoscaling.HorizontalPodAutoscalerBehavior,
  ): NormalizedReplicas {
    const { scaleUp = {}, scaleDown = {} } = behavior;
    const upSince = now - (scaleUp.stabilizationWindowSeconds ?? 0) * 1000;
    const downSince = now - (scaleDown.stabilizationWindowSeconds ?? window / 1000) * 1000;
    const lowest = Math.min(
      desired,
      ...this.#recommendations.filter((w) => w.at > upSince).map((w) => w.replicas),
    );
    const highest = Math.max(
      desired,
      ...this.#recommendations.filter((w) => w.at > downSince).map((w) => w.replicas),
    );
    const stabilized = Math.min(Math.max(current, lowest), highest);
    this.#recordRecommendation(now, desired, Math.min(upSince, downSince));
    const ableToScale =
      stabilized === desired
        ? readyForNewScale
        : desired >= current
          ? scaleUpStabilized
          : scaleDownStabilized;
    if (stabilized > current) {
      const scaleLimit = Math.max(current, this.#calculateScaleLimit(now, current, scaleUp, 1));
      const upperBound = Math.min(max, scaleLimit);
      if (stabilized > upperBound)
        return {
          replicas: upperBound,
          ableToScale,
          limited: true,
          limitReason: max > scaleLimit ? scaleUpLimit : tooMany,
        };
    } else if (stabilized < current) {
      const scaleLimit = Math.min(current, this.#calculateScaleLimit(now, current, scaleDown, -1));
      const lowerBound = Math.max(min, scaleLimit);
      if (stabilized < lowerBound)
        return {
          replicas: lowerBound,
          ableToScale,
          limited: true,
          limitReason: min < scaleLimit ? scaleDownLimit : tooFew,
        };
    }
    return { replicas: stabilized, ableToScale, limited: false, limitReason: withinRange };
  }

  /**
   * The replica limit in one direction. Each policy counts from the size at the start of its
   * period.
   */
  #calculateScaleLimit(
    now: number,
    current: number,
    { selectPolicy = "Max", policies = [] }: Rules,
    direction: 1 | -1,
  ): number {
    if (selectPolicy === "Disabled") return current;
    const sizes = policies.map(({ type, value, periodSeconds }) => {
      const since = now - periodSeconds * 1000;
      const changed = (events: readonly TimestampedReplicas[]) =>
        events.filter((e) => e.at > since).reduce((n, e) => n + e.replicas, 0);
      const start = current - changed(this.#scaleUpEvents) + changed(this.#scaleDownEvents);
      if (type === "Pods") return start + direction * value;
      // Round up, so that a small percentage of a few pods still adds one.
      return direction > 0
        ? Math.ceil(start * (1 + value / 100))
        : Math.trunc(start * (1 - value / 100));
    });
    // In a scale-down, the largest change gives the smallest size.
    return (selectPolicy === "Min") === direction > 0 ? Math.min(...sizes) : Math.max(...sizes);
  }
}
