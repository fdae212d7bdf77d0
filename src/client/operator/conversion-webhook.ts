// Answers ConversionReviews. One that fails would fail every list of its kind, so an object that
// cannot be converted gets a stand-in with a label, which protection.ts keeps from being stored.
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { type CustomResource, versionsOf } from "../custom-resource.ts";
import type { Webhook } from "../installation.ts";
import type { Collection } from "../resources.ts";
import { ConversionError, convertedTo, type Resource } from "./conversion.ts";
import {
  STAND_IN_LABEL,
  type StandIn,
  standInOf,
  standInProblemOf,
  storageVersionOf,
} from "./layout.ts";
import { smallestValueOf } from "./sample-values.ts";

interface ConversionReview {
  request: { uid: string; desiredAPIVersion: string; objects: Resource[] };
}

function standInFor(
  of: Collection,
  object: Resource,
  apiVersion: string,
  { readable }: ConversionError,
): Resource {
  const { version } = parseApiVersion(apiVersion);
  const { schema } = versionsOf(of).find(({ name }) => name === version)!;
  const { kind, metadata } = readable ?? object;
  const label: StandIn = readable ? "ReadOnly" : "Failed";
  const labels = { ...metadata.labels, [STAND_IN_LABEL]: label };
  const content = readable ?? (smallestValueOf(schema) as object);
  return { ...content, apiVersion, kind, metadata: { ...metadata, labels } };
}

/** @param onFailure is called for each object that cannot be converted */
export const conversionWebhook =
  (of: Collection, onFailure: (object: KubeObject, error: Error) => void): Webhook =>
  async (review) => {
    const { uid, desiredAPIVersion, objects } = (review as ConversionReview).request;
    const storage = `${of.group}/${storageVersionOf(of as CustomResource<KubeObject>)}`;
    const convert = (object: Resource): Resource => {
      // Server-side apply would take its missing fields for removed ones. A deletion must go on.
      if (standInOf(object) && !object.metadata.deletionTimestamp)
        throw new Error(standInProblemOf(object));
      try {
        return convertedTo(of, object, desiredAPIVersion);
      } catch (error) {
        onFailure(object, error as Error);
        if (!(error instanceof ConversionError)) throw error;
        // This is the write of a deletion, after which `finalize` would see the stand-in.
        if (error.readable && object.metadata.deletionTimestamp && desiredAPIVersion === storage)
          throw error;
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
