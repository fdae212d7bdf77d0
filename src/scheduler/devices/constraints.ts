// A claim's matchAttribute and distinctAttribute constraints.
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Candidate } from "./model.ts";

/** Tracks the devices chosen so far. A device that it rejects stays rejected if more are added. */
export interface Constraint {
  /**
   * `request` is "gpu", or "gpu/large" for a subrequest. Returns false, and changes nothing, on a
   * violation.
   */
  add(request: string, candidate: Candidate): boolean;
  /** Undoes the last add(). */
  remove(request: string): void;
}

/** Returns an attribute's typed values. A name without a domain is in the driver's domain. */
export function attributeOf(
  { device: { attributes = {} }, driver }: Candidate,
  name: string,
): Set<string> {
  const [domain, id = ""] = name.split("/");
  const attribute = attributes[name] ?? (domain === driver ? attributes[id] : undefined) ?? {};
  return new Set(
    Object.entries(attribute).flatMap(([type, value]) =>
      [value].flat().map((one) => `${type.replace(/s$/, "")} ${one}`),
    ),
  );
}

/**
 * matchAttribute needs a value that all devices have. distinctAttribute forbids any two to share a
 * value.
 */
export function constraintOf({
  requests = [],
  matchAttribute,
  distinctAttribute,
}: resource.DeviceConstraint): Constraint | undefined {
  const appliesTo = (request: string) =>
    requests.length === 0 ||
    requests.includes(request) ||
    requests.includes(request.split("/")[0]!);
  const name = matchAttribute ?? distinctAttribute;
  if (name === undefined) return undefined;
  const chosen: Set<string>[] = [];
  const fits = (values: Set<string>): boolean =>
    matchAttribute === undefined
      ? values.size > 0 && chosen.every((other) => other.isDisjointFrom(values))
      : values.values().some((value) => chosen.every((other) => other.has(value)));
  return {
    add(request, candidate) {
      if (!appliesTo(request)) return true;
      const values = attributeOf(candidate, name);
      if (!fits(values)) return false;
      chosen.push(values);
      return true;
    },
    remove(request) {
      if (appliesTo(request)) chosen.pop();
    },
  };
}
