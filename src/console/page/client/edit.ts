// `kubectl edit`, with a dry run to review. Import it lazily, as it needs the YAML parser.
import { decodeYaml, encodeYaml } from "../../../api/codec/yaml.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import { type Manifest, type Problem, parseManifests, problemsOf } from "../model/manifests.ts";
import { threeWayMerge } from "../model/merge.ts";
import { ApiError } from "./api.ts";
import { outcomeOf } from "./outcome.ts";
import { refuseChanges, write } from "./write.ts";

/** managedFields is hidden, because it is longer than the rest of the object. */
export const yamlOf = (object: KubeObject): string =>
  encodeYaml({ ...object, metadata: { ...object.metadata, managedFields: undefined } });

/** The text was refused, at these lines. */
export class EditError extends Error {
  readonly problems: readonly Problem[];
  constructor(problems: readonly Problem[]) {
    super(problems.map(({ message }) => message).join("; "));
    this.problems = problems;
  }
}

export interface Review {
  /** The latest version of the object, and what the dry run made of it. */
  before: KubeObject;
  after: KubeObject;
  /** The edited fields that someone else has changed since the edit began. */
  overwritten: readonly Problem[];
  /** Throws as `reviewEdit` does. */
  apply(): Promise<{ result: KubeObject; message: string }>;
}

type Editable = KubeObject & { spec?: { replicas?: unknown }; status?: unknown };

function onlyManifest(text: string): Manifest {
  const { manifests, problems } = parseManifests(text);
  const [manifest, second] = manifests;
  if (second || (!manifest && problems.length === 0))
    problems.push({
      line: second?.lineOf("kind") ?? 1,
      message: "this tab edits one object; create others with Create in a list",
    });
  if (problems.length > 0) throw new EditError(problems);
  return manifest!;
}

const serverFields = [
  "uid",
  "resourceVersion",
  "generation",
  "creationTimestamp",
  "deletionTimestamp",
  "deletionGracePeriodSeconds",
] as const;

/** Takes the server's own fields from `base`, so that a text without them does not edit them. */
function editedObject(kind: Kind, base: Editable, manifest: Manifest): Editable {
  let edited: Editable;
  try {
    const { value, duplicatesMessage } = decodeYaml(manifest.text);
    if (duplicatesMessage) throw new Error(duplicatesMessage);
    edited = value as Editable;
  } catch (error) {
    throw new EditError(problemsOf(manifest, error as Error));
  }
  const owned = Object.fromEntries(serverFields.map((name) => [name, base.metadata[name]]));
  return {
    ...edited,
    metadata: { ...edited.metadata, ...owned },
    ...(kind.subresources.includes("status") && { status: base.status }),
  };
}

/**
 * Merges an edit into the latest version of the object, and makes a dry run. Throws an EditError if
 * the text is at fault, and otherwise an ApiError.
 * @param baseYaml the object when the edit began
 */
export async function reviewEdit(kind: Kind, baseYaml: string, text: string): Promise<Review> {
  const base = decodeYaml(baseYaml).value as Editable;
  const manifest = onlyManifest(text);
  const edited = editedObject(kind, base, manifest);
  const put = (query: string, reviewed: KubeObject, body: (current: KubeObject) => KubeObject) =>
    write({
      method: "PUT",
      path: pathOf(kind, base.metadata.namespace, base.metadata.name),
      suffix: `?fieldValidation=Strict${query}`,
      reviewed,
      body,
    }).catch((error: unknown) => {
      const isOfText =
        error instanceof ApiError &&
        (error.code === 400 || error.code === 422 || error.causes.some(({ field }) => field));
      throw isOfText ? new EditError(problemsOf(manifest, error)) : error;
    });

  let before = base;
  let change = { merged: edited, conflicts: [] as string[] };
  const after = await put("&dryRun=All", base, (current) => {
    before = current;
    change = threeWayMerge(base, edited, current);
    return change.merged;
  });
  return {
    before,
    after,
    overwritten: change.conflicts.map((field) => ({
      line: manifest.lineOf(field),
      message: `${field}: changed on the server while you were editing. Apply replaces that change.`,
    })),
    async apply() {
      let replaced = before;
      const result: Editable = await put("", before, (current) => {
        const { merged, conflicts } = threeWayMerge(before, change.merged, current);
        refuseChanges(conflicts);
        replaced = current;
        return merged;
      });
      if (yamlOf(result) === yamlOf(replaced)) return { result, message: "Nothing changed." };
      const isScaled = result.spec?.replicas !== replaced.spec?.replicas;
      return {
        result,
        message: await outcomeOf({ kind, object: result }, "Applied.", { isScaled }),
      };
    },
  };
}
