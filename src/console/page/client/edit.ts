// `kubectl edit`, with a dry run to review. Import it lazily, as it needs the YAML parser.
import { decodeYaml, encodeYaml } from "../../../api/codec/yaml.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import {
  type Manifest,
  type Problem,
  parseManifests,
  unencodedValues,
} from "../model/manifests.ts";
import { threeWayMerge } from "../model/merge.ts";
import { FIELD_MANAGER } from "../model/overlay.ts";
import { withoutStringData, withStringData } from "../model/secret-text.ts";
import { ApiError } from "./api.ts";
import { outcomeOf } from "./outcome.ts";
import { explainRefusal } from "./refusal.ts";
import { refuseChanges, write } from "./write.ts";

/**
 * managedFields is hidden, because it is longer than the rest of the object.
 * @param isDecoded writes the values of a Secret as text
 */
export const yamlOf = (object: KubeObject, isDecoded = false): string =>
  encodeYaml({
    ...(isDecoded ? withStringData(object) : object),
    metadata: { ...object.metadata, managedFields: undefined },
  });

/** Whether a text has the values of a Secret as text, as its diff should then. */
export const hasStringData = (text: string): boolean => /\bstringData"?:/.test(text);

/** The query of a write that stores a text. */
export const textQuery = (dryRun: boolean): string =>
  `?fieldManager=${FIELD_MANAGER}&fieldValidation=Strict${dryRun ? "&dryRun=All" : ""}`;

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
  /** Such as the edited fields that someone else has changed since the edit began. */
  cautions: readonly Problem[];
  /** Throws as `reviewEdit` does. */
  apply(): Promise<{ result: KubeObject; message: string }>;
}

type Editable = KubeObject & { spec?: { replicas?: unknown }; status?: unknown };

function onlyManifest(text: string): Manifest {
  const { manifests, problems, repeats } = parseManifests(text);
  problems.push(...repeats);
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
  "managedFields",
  "creationTimestamp",
  "deletionTimestamp",
  "deletionGracePeriodSeconds",
] as const;

/**
 * The object of a text, as it would be stored over `base` or as a new one. A text that has the
 * server's own fields, or lacks them, does not change them.
 */
export function objectOf(kind: Kind, { object }: Manifest, base?: Editable): Editable {
  const owned = Object.fromEntries(serverFields.map((name) => [name, base?.metadata[name]]));
  return {
    ...withoutStringData(object),
    metadata: { ...object.metadata, ...owned },
    ...(base && kind.subresources.includes("status") && { status: base.status }),
  };
}

/**
 * Merges an edit into the latest version of the object, and makes a dry run. Throws an EditError if
 * the text is at fault, and otherwise an ApiError.
 * @param baseYaml the object when the edit began
 */
export async function reviewEdit(kind: Kind, baseYaml: string, text: string): Promise<Review> {
  const base = withoutStringData(decodeYaml(baseYaml).value as Editable);
  const manifest = onlyManifest(text);
  const edited = objectOf(kind, manifest, base);
  const put = (dryRun: boolean, reviewed: KubeObject, body: (current: KubeObject) => KubeObject) =>
    write({
      method: "PUT",
      path: pathOf(kind, base.metadata.namespace, base.metadata.name),
      suffix: textQuery(dryRun),
      reviewed,
      body,
    }).catch(async (error: unknown) => {
      const isOfText =
        error instanceof ApiError &&
        (error.code === 400 || error.code === 422 || error.causes.some(({ field }) => field));
      throw isOfText ? new EditError(await explainRefusal(kind, manifest, error)) : error;
    });

  let before: Editable = base;
  let change = { merged: edited, conflicts: [] as string[] };
  const after = await put(true, base, (current) => {
    before = current;
    change = threeWayMerge(base, edited, current);
    return change.merged;
  });
  return {
    before,
    after,
    cautions: [
      ...change.conflicts.map((field) => ({
        line: manifest.lineOf(field),
        message: `${field}: changed on the server while you were editing. Apply replaces that change.`,
      })),
      ...unencodedValues(manifest, before),
    ],
    async apply() {
      let replaced = before;
      const result: Editable = await put(false, before, (current) => {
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
