// Maps a group, version and kind to its resource (k8s.io/apimachinery/pkg/api/meta, RESTMapper).
import { apiVersion } from "../../api/object.ts";
import type { Collection } from "../../client/resources.ts";
import type { Discovery } from "../framework/discovery.ts";

/** Objects of an unknown kind cannot be looked up, and must not be treated as deleted. */
export class UnknownKind extends Error {
  override readonly name = "UnknownKind";
}

export class RestMapper {
  #kinds = new Map<string, Collection>();

  /** Replaces the mappings, except for group versions whose discovery failed. */
  update({ allVersions, failures }: Discovery): void {
    const failed = new Set(failures.map((f) => f.groupVersion));
    this.#kinds = new Map([...this.#kinds].filter(([, of]) => failed.has(apiVersion(of))));
    for (const r of allVersions) {
      this.#kinds.set(`${apiVersion(r)}/${r.kind}`, r);
      // Upstream accepts an owner reference with the kind in lower case.
      this.#kinds.set(`${apiVersion(r)}/${r.kind.toLowerCase()}`, r);
    }
  }

  /** Throws UnknownKind when the apiserver does not serve this version of the kind. */
  find(version: string, kind: string): Collection {
    const found = this.#kinds.get(`${version}/${kind}`);
    if (!found) throw new UnknownKind(`unable to get REST mapping for ${version}/${kind}`);
    return found;
  }
}
