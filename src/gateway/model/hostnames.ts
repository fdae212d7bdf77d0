// Hostname patterns: "shop.example.com", "*.example.com" for any number of labels, and "" for every
// host.
import type * as networking from "../../api/gen/networking/v1.ts";

/** The hosts of an Ingress's rules, with "" for every host. */
export const hostsOf = ({ spec }: networking.Ingress): string[] =>
  spec?.rules?.length ? spec.rules.map(({ host = "" }) => host) : [""];

const covers = (pattern: string, other: string): boolean =>
  pattern === "" || pattern === other || (pattern[0] === "*" && other.endsWith(pattern.slice(1)));

/** *.example.com for app.example.com. */
export const wildcardOf = (host: string): string => host.replace(/^[^.]+/, "*");

/** Whether some host matches both patterns. */
export const intersects = (a: string, b: string): boolean => covers(a, b) || covers(b, a);

/** Larger for a pattern that takes precedence. */
export const specificity = (pattern: string): number =>
  pattern === "" || pattern[0] === "*" ? pattern.length : 1000;

/** Values by hostname pattern. */
export class HostMap<T> {
  readonly #values: ReadonlyMap<string, T>;
  readonly #hasWildcards: boolean;

  constructor(values: ReadonlyMap<string, T>) {
    this.#values = values;
    this.#hasWildcards = [...values.keys()].some((pattern) => pattern[0] === "*");
  }

  /** The value of the most specific pattern that matches the host. */
  get(host: string): T | undefined {
    return this.find(host, (value) => value);
  }

  /** The first result of `select` for the patterns that match the host, the most specific first. */
  find<R>(host: string, select: (value: T) => R | undefined): R | undefined {
    let found = host === "" ? undefined : this.#select(host, select);
    if (this.#hasWildcards)
      for (
        let dot = host.indexOf(".", 1);
        found === undefined && dot > 0;
        dot = host.indexOf(".", dot + 1)
      )
        found = this.#select(`*${host.slice(dot)}`, select);
    return found ?? this.#select("", select);
  }

  #select<R>(pattern: string, select: (value: T) => R | undefined): R | undefined {
    const value = this.#values.get(pattern);
    return value === undefined ? undefined : select(value);
  }
}
