// A derived CRD can accept more than its schema, as for some formats and for `refine`.
import type { KubeObject } from "../api/object.ts";
import { warnOnce } from "./check-arguments.ts";
import { type Collection, keyOf } from "./resources.ts";

interface Issue {
  message: string;
  path?: readonly (PropertyKey | { key: PropertyKey })[];
}

/** The part of Standard Schema that checks a value. */
interface Validator {
  "~standard": { validate?(value: unknown): Promise<{ issues?: readonly Issue[] }> };
}

/** The schema of each `customResource`, by its CRD, which a copy of the collection still has. */
export const specSchemas = new WeakMap<object, object>();

/** Warns if the schema refuses a stored object's spec. Never rejects. */
export async function warnOfRefusedSpec(of: Collection, object: KubeObject): Promise<void> {
  const schema = specSchemas.get(Reflect.get(of, "crd")) as Validator | undefined;
  const spec: unknown = Reflect.get(object, "spec");
  // An informer may cache only the metadata.
  if (!schema || spec === undefined) return;
  let issue: Issue | undefined;
  try {
    // Some libraries write their defaults into the value.
    issue = (await schema["~standard"].validate?.(structuredClone(spec)))?.issues?.[0];
  } catch (error) {
    issue = { message: String(error) };
  }
  if (!issue) return;
  const steps = Array.from(issue.path ?? [], (step) =>
    typeof step === "object" ? step.key : step,
  );
  const path = ["spec", ...steps].map(String).join(".");
  warnOnce(
    `operate: the CRD accepted the ${of.kind} ${keyOf(object)}, but its schema does not: ${path}: ${issue.message}`,
  );
}
