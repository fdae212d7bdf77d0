// Answers ConversionReviews, and reports the objects that cannot be converted.
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import type { Client } from "../client.ts";
import { EventRecorder, referenceTo } from "../events.ts";
import { type Collection, keyOf } from "../resources.ts";
import { convertedTo, type Resource } from "./conversion.ts";

const MAX_EVENT_LENGTH = 1024;
const MAX_NAMES = 100;

interface ConversionReview {
  request: { uid: string; desiredAPIVersion: string; objects: Resource[] };
}

/** @param failures why each object cannot be converted, by its key */
export function summaryOf(failures: ReadonlyMap<string, string>): string | undefined {
  const [first] = failures.values();
  const others = [...failures.keys()].slice(1, MAX_NAMES);
  return others.length > 0
    ? `${first}. In all, ${failures.size} fail: also ${others.join(", ")}`
    : first;
}

export class ConversionWebhook {
  readonly #of: Collection;
  readonly #events: EventRecorder;
  readonly #log: FailureLog;

  constructor({ name, transport, environment: { clock } }: Client, of: Collection) {
    this.#of = of;
    this.#events = new EventRecorder(transport, { component: name, clock });
    const recovery = "Conversions no longer fail";
    this.#log = new FailureLog({ log: logger(name), clock, severity: "error", recovery });
  }

  async answer(review: unknown): Promise<object> {
    const { uid, desiredAPIVersion, objects } = (review as ConversionReview).request;
    const failures = new Map<string, string>();
    const convertedObjects = objects.map((object) => {
      try {
        return convertedTo(this.#of, object, desiredAPIVersion);
      } catch (error) {
        const { message } = error as Error;
        failures.set(keyOf(object), message);
        const note = message.slice(0, MAX_EVENT_LENGTH);
        // Without a uid, the object is not stored, and its client gets the error.
        if (object.metadata.uid)
          this.#events.event(referenceTo(object), "Warning", "ConversionFailed", note);
        return undefined;
      }
    });
    const message = summaryOf(failures);
    if (message) this.#log.failed("Conversion failed", message);
    const response = message
      ? { uid, result: { status: "Failure", message } }
      : { uid, result: { status: "Success" }, convertedObjects };
    return { apiVersion: "apiextensions.k8s.io/v1", kind: "ConversionReview", response };
  }

  stop(): Promise<void> {
    return this.#events.stop();
  }
}
