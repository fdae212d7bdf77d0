// The cluster's OpenAPI documents.
import type { GroupVersionKind, OpenApiDocument } from "../model/complete.ts";
import { getJson } from "./api.ts";

const documents = new Map<string, Promise<OpenApiDocument>>();

/** Returns the document of a kind's group and version. It is fetched once per page load. */
export function documentOf({ group, version }: GroupVersionKind): Promise<OpenApiDocument> {
  const path = group ? `apis/${group}/${version}` : `api/${version}`;
  let found = documents.get(path);
  if (!found) {
    found = getJson<OpenApiDocument>(`/openapi/v3/${path}`);
    documents.set(path, found);
    found.catch(() => documents.delete(path));
  }
  return found;
}
