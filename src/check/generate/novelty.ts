// Describes what an install of a generated case could show, so that equal ones are left out.
import { isObject } from "../../api/equal.ts";
import { type Manifest, podTemplateOf } from "../model/manifest.ts";

export interface Release {
  readonly chart: { readonly name: string; readonly version: string };
  readonly manifests: readonly Manifest[];
}

/** The values of each field, by its template, kind and path. A list's items share their paths. */
function fieldsOf({ chart, manifests }: Release): Map<string, string> {
  const fields = new Map<string, string>();
  const visit = (value: unknown, field: string): void => {
    if (Array.isArray(value)) for (const item of value) visit(item, field);
    else if (isObject(value) && Object.keys(value).length > 0)
      for (const [name, each] of Object.entries(value)) visit(each, `${field}.${name}`);
    // Nearly every change raises the chart's version, which is in most objects' labels.
    else
      fields.set(field, `${fields.get(field) ?? ""} ${String(value).replace(chart.version, "")}`);
  };
  for (const { file, object } of manifests)
    visit(object, `${file.replace(`${chart.name}/`, "")} ${object.kind}`);
  return fields;
}

/** Only the kubelet validates an image's name. */
const isImage = (field: string): boolean => field.endsWith(".image");

const withImages = (field: string, images = ""): string[] =>
  images.split(" ").map((image) => `${field} ${image}`);

/** The fields that differ from the base's. Without a base, the workloads and their images. */
export function traitsOf(head: Release, base?: Release): string[] {
  if (!base) {
    const manifests = head.manifests.filter(({ object }) => podTemplateOf(object));
    return [...fieldsOf({ ...head, manifests })]
      .filter(([field]) => isImage(field))
      .flatMap(([field, images]) => withImages(field, images));
  }
  const before = fieldsOf(base);
  const after = fieldsOf(head);
  // An upgrade that deletes an object is unlike one that creates it.
  const deletions = [...before.keys()]
    .filter((field) => / \w+\.kind$/.test(field))
    .filter((field) => (after.get(field) ?? "").length < before.get(field)!.length)
    .map((field) => `${field} deleted`);
  const changes = [...new Set([...before.keys(), ...after.keys()])]
    .filter((field) => before.get(field) !== after.get(field))
    .flatMap((field) => (isImage(field) ? withImages(field, after.get(field)) : field));
  return [...changes, ...deletions];
}
