// Turns the API server's responses into problems.
import type { KubeObject } from "../../api/object.ts";
import type { Status } from "../../api/status.ts";
import { type ObjectRef, refOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";

/** A write that the API server refused. */
export interface Refusal {
  readonly object: ObjectRef;
  readonly status: Status;
}

/** Drops a value that is a whole struct or list, which can fill pages. */
const withoutCompositeValue = (message: string): string =>
  message.replace(/^Invalid value: (?:[\w.*&[\]]*\{.*\}|\[.*\]|"(?:object|array)"): /s, "");

function strictDecodingProblems(message: string): Pick<Problem, "field" | "message">[] {
  const [, errors = ""] = message.split("strict decoding error: ");
  return [...errors.matchAll(/(?:unknown|duplicate) field "(.*?)"(?=, |$)/g)].map(
    ([text, field]) => ({ field, message: text }),
  );
}

function causesOf({ reason, details, message = "" }: Status): Pick<Problem, "field" | "message">[] {
  const strict = strictDecodingProblems(message);
  if (strict.length > 0) return strict;
  const causes = reason === "Invalid" ? (details?.causes ?? []) : [];
  if (causes.length > 0 && causes.every(({ field }) => field))
    return causes.map(({ field, message: text = "" }) => ({
      field,
      message: `${field === "<nil>" ? "" : `${field}: `}${withoutCompositeValue(text)}`,
    }));
  const typed = /^failed to create typed patch object \(.*?\): (?:errors:\n)?(.*)/s.exec(message);
  if (typed)
    return typed[1]!.split("\n").map((line) => ({
      field: /^\s*\.([^:]+):/.exec(line)?.[1],
      message: line.trim(),
    }));
  return [{ field: /Go struct field \w*\.(\S+) of type/.exec(message)?.[1], message }];
}

export const refusalProblems = ({ object, status }: Refusal): Problem[] =>
  causesOf(status).map((cause) => ({
    severity: "error",
    object,
    ...cause,
    // One helper or transformer usually labels all objects.
    sharedCause: cause.field?.endsWith("metadata.labels")
      ? /Invalid value: ".*/.exec(cause.message)?.[0]
      : undefined,
  }));

export const warningProblem = (object: ObjectRef, message: string): Problem => ({
  severity: "warning",
  object,
  field: /^unknown field "(.*)"$|^((?:spec|metadata)\.\S+): /.exec(message)?.slice(1).find(Boolean),
  message,
  sharedCause: message,
});

/** What kubectl and Helm say about a kind that the cluster does not serve. */
export const unservedProblem = (object: KubeObject): Problem => ({
  severity: "error",
  object: refOf(object),
  field: "apiVersion",
  message: `no matches for kind "${object.kind}" in version "${object.apiVersion}"`,
});
