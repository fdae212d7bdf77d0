// What the devices of a claim have to have in common, or not.
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Candidate } from "./model.ts";

/** The devices of one attempt so far. What one refuses, it refuses with any more devices, too. */
export interface Constraint {
  /** `request`: "gpu", or "gpu/large" for one of several choices. False leaves it as it was. */
  add(request: string, at: Candidate): boolean;
  /** Undoes the last add(). */
  remove(request: string): void;
}

/** An attribute's values, each with its type; a scalar has one. A name without a domain is one of the driver's own. */
export function attributeOf({ device: { attributes = {} }, driver }: Candidate, name: string): Set<string> {
  const [domain, id = ""] = name.split("/");
  const attribute = attributes[name] ?? (domain === driver ? attributes[id] : undefined) ?? {};
  return new Set(Object.entries(attribute).flatMap(([type, value]) => [value].flat().map((one) => `${type.replace(/s$/, "")} ${one}`)));
}

/** Matching devices all have a value in common. Of distinct ones, no two have. */
export function constraintOf({ requests = [], matchAttribute, distinctAttribute }: resource.DeviceConstraint): Constraint | undefined {
  const concerns = (request: string) => requests.length === 0 || requests.includes(request) || requests.includes(request.split("/")[0]!);
  const name = matchAttribute ?? distinctAttribute;
  if (name === undefined) return undefined;
  const chosen: Set<string>[] = [];
  const fits = (values: Set<string>): boolean =>
    matchAttribute === undefined
      ? values.size > 0 && chosen.every((other) => other.isDisjointFrom(values))
      : values.values().some((value) => chosen.every((other) => other.has(value)));
  return {
    add(request, at) {
      if (!concerns(request)) return true;
      const values = attributeOf(at, name);
      if (!fits(values)) return false;
      chosen.push(values);
      return true;
    },
    remove(request) {
      if (concerns(request)) chosen.pop();
    },
  };
}
