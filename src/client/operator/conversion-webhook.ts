// Answers ConversionReviews, and reports the objects that cannot be converted.
import type { ConversionReview } from "../../api/gen/apiextensions/v1.ts";
import { type EventSink, referenceTo } from "../events.ts";
import { type Collection, keyOf } from "../resources.ts";
import { convertedTo } from "./conversion.ts";
import type { Resource } from "./schema-fit.ts";

const MAX_NAMES = 100;

/** @param failures why each object cannot be converted, by its key */
export function summaryOf(failures: ReadonlyMap<string, string>): string | undefined {
  const [first] = failures.values();
  const others = [...failures.keys()].slice(1, MAX_NAMES).join(", ");
  return others ? `${first}. In all, ${failures.size} fail: also ${others}` : first;
}

export function answerConversion(of: Collection, review: unknown, events: EventSink): object {
  const { uid, desiredAPIVersion, objects } = (review as ConversionReview).request!;
  const failures = new Map<string, string>();
  const convertedObjects: Resource[] = [];
  for (const object of objects as Resource[])
    try {
      convertedObjects.push(convertedTo(of, object, desiredAPIVersion));
    } catch (error) {
      const { message } = error as Error;
      failures.set(keyOf(object), message);
      // Without a uid, the object is not stored, and its client gets the error.
      if (object.metadata.uid)
        events.event(referenceTo(object), "Warning", "ConversionFailed", message);
    }
  const message = summaryOf(failures);
  const response = message
    ? { uid, result: { status: "Failure", message } }
    : { uid, result: { status: "Success" }, convertedObjects };
  return { apiVersion: "apiextensions.k8s.io/v1", kind: "ConversionReview", response };
}
