// Answers ConversionReviews. One that fails would fail every list of its kind, so an object that
// cannot be converted gets a stand-in.
import type { KubeObject } from "../../api/object.ts";
import type { Webhook } from "../installation.ts";
import type { Collection } from "../resources.ts";
import { ConversionError, convertedTo, type Resource } from "./conversion.ts";
import { originalOf, standInFor } from "./stand-in.ts";

interface ConversionReview {
  request: { uid: string; desiredAPIVersion: string; objects: Resource[] };
}

/** @param onFailure is called for each object that cannot be converted */
export const conversionWebhook =
  (of: Collection, onFailure: (object: KubeObject, error: Error) => void): Webhook =>
  async (review) => {
    const { uid, desiredAPIVersion, objects } = (review as ConversionReview).request;
    const convert = (given: Resource): Resource => {
      const object = originalOf(given);
      try {
        return convertedTo(of, object, desiredAPIVersion);
      } catch (error) {
        onFailure(object, error as Error);
        if (!(error instanceof ConversionError)) throw error;
        return standInFor(of, object, desiredAPIVersion, error);
      }
    };
    let response: object;
    try {
      response = { result: { status: "Success" }, convertedObjects: objects.map(convert) };
    } catch (error) {
      response = { result: { status: "Failure", message: (error as Error).message } };
    }
    return {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "ConversionReview",
      response: { uid, ...response },
    };
  };
