// Connects the verbs to field management (metadata.managedFields, src/api/apply).

import {
  apply,
  emptyObject,
  type ManagerOptions,
  updateManagedFields,
} from "../../api/apply/mod.ts";
import type { VersionSchema } from "../../api/apply/versions.ts";
import { withEarlierNulls, writesNulls } from "../../api/codec/earlier-nulls.ts";
import type { ManagedFieldsEntry } from "../../api/gen/meta/v1.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { timestamp } from "../../api/rules/time.ts";
import { schemaForVersion } from "../../api/schema.ts";
import { badRequest } from "../../api/status.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import type { MutableObject } from "../model/object.ts";
import type { RequestScope } from "./body.ts";
import { type Body, canonicalVersion, decodeBody, reportAppliedDuplicates } from "./body.ts";
import { type Conversions, otherVersions } from "./manager-versions.ts";

const UNKNOWN_MANAGER = "unknown";

const mainResetFields = ["status"];
const statusResetFields = ["spec"];
const statusResetFieldsWithMetadata = {
  labels: ["spec", "metadata.labels"],
  metadata: ["spec", "metadata"],
  allMetadata: ["spec", "metadata"],
};

/** Fields that a write to this subresource cannot set or own (upstream's GetResetFields). */
function resetFieldsOf(info: Kind, subresource: string | undefined): readonly string[] {
  const override = info.resetFields?.[subresource ?? ""];
  if (override) return override;
  if (subresource === "status")
    return info.statusUpdatePreserves
      ? statusResetFieldsWithMetadata[info.statusUpdatePreserves]
      : statusResetFields;
  return subresource || !info.subresources.includes("status") ? [] : mainResetFields;
}

function versionsOf(
  info: Kind,
  subresource: string | undefined,
  conversions: Conversions,
): VersionSchema & Pick<ManagerOptions, "versionConverter"> {
  const versionOf = (kind: Kind): VersionSchema => ({
    apiVersion: apiVersion(kind),
    schema: kind.schema,
    resetFields: resetFieldsOf(kind, subresource),
  });
  return { ...versionOf(info), versionConverter: otherVersions(info, conversions, versionOf) };
}

/**
 * Upstream manages the fields of an object's JSON, so a null that the version writes has an owner
 * too.
 */
const asManaged = <T extends object>({ schema }: Kind, object: T, version: KubernetesVersion): T =>
  writesNulls(version) ? withEarlierNulls(version, schema, object) : object;

/**
 * Computes managedFields for an update. The request's field manager takes ownership of the fields
 * that differ from the live object.
 */
export function managedFieldsOf(
  { info, gates: { version }, context }: RequestScope,
  live: KubeObject | undefined,
  next: MutableObject,
  subresource: string,
  time: string,
  conversions: Conversions = [],
): ManagedFieldsEntry[] | undefined {
  return updateManagedFields(
    live && asManaged(info, live, version),
    asManaged(info, next, version),
    {
      ...versionsOf(info, subresource, conversions),
      empty: live ? undefined : asManaged(info, emptyObject(info.schema), version),
      manager: context.fieldManager || UNKNOWN_MANAGER,
      time,
      subresource,
    },
  );
}

/** The current object after a server-side apply of the body. */
export function serverSideApply(
  scope: RequestScope,
  current: KubeObject | undefined,
  body: Body,
  subresource: string | undefined,
  conversions: Conversions,
): MutableObject {
  const { info, gates, context } = scope;
  const { value } = body;
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw badRequest(
      `error decoding ${gates.has("PatchDecodingErrors") ? "patch" : "YAML"}: the configuration is not an object`,
    );
  const [given, kind] = ["apiVersion", "kind"]
    .map((name) => (value as Record<string, unknown>)[name])
    .map((v) => (typeof v === "string" ? v : ""));
  if (canonicalVersion(given!) !== apiVersion(info) || kind !== info.kind)
    throw badRequest(
      `invalid object type: ${given!.includes("/") ? given : `/${given}`}, Kind=${kind}`,
    );
  const schema = schemaForVersion(gates.version, info.schema);
  const applied = { ...value, apiVersion: apiVersion(info) };
  const result = apply(current && asManaged(info, current, gates.version), applied, {
    ...versionsOf(info, subresource, conversions),
    schema,
    empty: asManaged(info, emptyObject(schema), gates.version),
    manager: context.fieldManager || UNKNOWN_MANAGER,
    time: timestamp(Date.now()),
    subresource,
    force: context.force,
    requiresAllKeys: !gates.has("OptionalListKeys"),
  });
  reportAppliedDuplicates(scope, body);
  return decodeBody(scope, { value: result.object, isApplyResult: true });
}
