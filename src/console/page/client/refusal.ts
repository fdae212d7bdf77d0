// Why the server has refused a text, line by line.
import type { GroupVersionKind } from "../model/complete.ts";
import { type Manifest, type Problem, problemsOf } from "../model/manifests.ts";
import { findMistakes } from "../model/mistakes.ts";
import type { ApiError } from "./api.ts";
import { documentOf } from "./openapi.ts";

/** The schema only explains a refusal, so that it never rejects what the server accepts. */
export async function explainRefusal(
  kind: GroupVersionKind | undefined,
  manifest: Manifest,
  error: ApiError,
): Promise<Problem[]> {
  if (!kind || (error.code !== 400 && error.code !== 422)) return problemsOf(manifest, error);
  const document = await documentOf(kind).catch(() => ({}));
  return problemsOf(manifest, error, findMistakes(document, kind, manifest));
}
