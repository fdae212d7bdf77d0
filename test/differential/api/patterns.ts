// What an accepted difference can depend on. Earlier requests of a script are not among it.

import { comparedVersions } from "../row.ts";
import type { Versions } from "../setup.ts";
import type { Difference } from "./compare.ts";

export interface Circumstances {
  kind: string;
  /** Upstream's, such as "1.35", or "emulation", which has traits of two versions. */
  version: string;
  /** Of the request's step, or "watch". */
  verb: string;
  subresource: string;
  /** The request has a status, although it is not one for that subresource. */
  hasStatus: boolean;
  /** The request has an empty list or map. */
  hasEmpty: boolean;
  /** The request has a list in a string field of a custom resource. */
  hasListAsString: boolean;
  /**
   * The decoded path has a segment that is empty or only dots, or has a percent sign or a line
   * break.
   */
  hasOddSegment: boolean;
  /** The object had a finalizer twice before the request. */
  hadRepeatedFinalizer: boolean;
  isRejected: boolean;
  /** kubun's object is as it was before the request, apart from its metadata. */
  isUnchanged: boolean;
}

/** Those of a watch. A request adds its own. */
export const circumstancesOf = (kind: string, { flags, upstream }: Versions): Circumstances => ({
  kind,
  version: flags.length > 0 ? "emulation" : upstream,
  verb: "watch",
  subresource: "",
  hasStatus: false,
  hasEmpty: false,
  hasListAsString: false,
  hasOddSegment: false,
  hadRepeatedFinalizer: false,
  isRejected: false,
  isUnchanged: false,
});

type Text = string | RegExp;
type Facts = Difference & Omit<Circumstances, "version">;

export type Pattern = { [K in keyof Facts]?: Facts[K] extends string ? Text : boolean } & {
  versions?: readonly string[];
};

const patternOf =
  (aspect: Difference["aspect"]) =>
  (kind: Text, field: Text, ours: Text, upstream: Text, only?: Pattern): Pattern => ({
    aspect,
    kind,
    field,
    ours,
    upstream,
    ...only,
  });

export const error = patternOf("error");
export const warning = patternOf("warning");
export const wording = patternOf("wording");
export const form = patternOf("form");
export const object = patternOf("object");

export function matches(
  { versions = comparedVersions, ...pattern }: Pattern,
  difference: Difference,
  { version, ...circumstances }: Circumstances,
): boolean {
  if (version !== "emulation" && !versions.includes(version)) return false;
  const facts: Record<string, unknown> = { ...difference, ...circumstances };
  return Object.entries(pattern).every(([name, wanted]) =>
    wanted instanceof RegExp ? wanted.test(String(facts[name])) : wanted === facts[name],
  );
}
