// Converts stored custom resources, which may have another version or predate the schema, to a
// served version.

import { copy, deepEqual, deepFreeze } from "../../../api/equal.ts";
import type {
  CustomResourceDefinition,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import {
  dropNulls,
  fillDefaults,
  isNormalized,
  type Json,
  prune,
  prunedForStorage,
} from "../../../api/structural/fields.ts";
import type { MutableObject } from "../../model/object.ts";
import type { VersionConverter } from "../../registry/versions.ts";
import { Converter, type SendReview } from "./conversion.ts";
import { isSound, repairStored } from "./metadata.ts";
import { schemaOfVersion } from "./schema.ts";

/** @param sendReview without it, a conversion webhook is treated like the strategy None */
export function createVersionConverter(
  definition: CustomResourceDefinition,
  version: string,
  sendReview: SendReview | undefined,
): VersionConverter {
  const { spec } = definition;
  const schemas = new Map(
    spec.versions.map((v) => [`${spec.group}/${v.name}`, schemaOfVersion(spec, v)]),
  );
  const served = `${spec.group}/${version}`;
  const storage = `${spec.group}/${(spec.versions.find((v) => v.storage) ?? spec.versions[0]!).name}`;
  /** Prunes and defaults an object with its own version's current schema. */
  const normalize = (stored: KubeObject) => {
    const schema = schemas.get(stored.apiVersion ?? "");
    const json = stored as unknown as Json;
    const isCurrent = schema && stored.metadata.generation && isNormalized(json, schema);
    if (isCurrent && isSound(json, schema)) return stored;
    const object = copy(stored) as KubeObject;
    pruneToSchema(object, schema);
    fillDefaults(object as unknown as Json, schema);
    repairStored(object as unknown as Json, schema);
    object.metadata.generation ??= 1;
    return object;
  };
  const frozen = (object: KubeObject, stored: KubeObject) =>
    deepEqual(object, stored) ? stored : deepFreeze(object as KubeObject);
  /** Adapts a converted object to its new version's schema. */
  const toVersion = (object: KubeObject, apiVersion: string): MutableObject => {
    const next = { ...(copy(object) as KubeObject), apiVersion };
    pruneToSchema(next, schemas.get(apiVersion));
    return next;
  };
  if (spec.conversion?.strategy !== "Webhook" || !sendReview)
    return {
      convertLocally: (stored) =>
        frozen(
          stored.apiVersion === served ? normalize(stored) : toVersion(normalize(stored), served),
          stored,
        ),
      toStorage: (object) =>
        served === storage
          ? prunedForStorage(object, schemas.get(storage))
          : toVersion(object, storage),
    };
  const converter = new Converter(definition, sendReview);
  return {
    convertLocally: (stored) =>
      stored.apiVersion === served ? frozen(normalize(stored), stored) : undefined,
    async convertByWebhook(stored) {
      const converted = await converter.convert(stored.map(normalize), served);
      return converted.map((object) => deepFreeze(toVersion(object, served)));
    },
    async convert(object, apiVersion) {
      // As upstream, convert through the request's version.
      for (const to of [served, apiVersion])
        if (object.apiVersion !== to) object = (await converter.convert([object], to))[0]!;
      return object;
    },
    async toStorage(object) {
      if (served === storage) return prunedForStorage(object, schemas.get(storage));
      const [converted] = await converter.convert([object], storage);
      return toVersion(converted!, storage);
    },
  };
}

/** Prunes unknown fields and nulls. */
function pruneToSchema(object: KubeObject, schema: JSONSchemaProps | undefined): void {
  if (!schema) return;
  prune(object as unknown as Json, schema);
  dropNulls(object as unknown as Json, schema);
}
