// Lets a test cluster empty a deleted namespace without upstream's five seconds of delay, and still
// pass `kubectl delete -f`.
import type { Target } from "../../client/transport.ts";

/**
 * The namespaces in which kubectl may still delete objects. It deletes a file's objects one by one,
 * often beginning with their Namespace, and fails for each that is already gone. Only after the
 * last one does it read them, to wait for them.
 */
export class KubectlDeletions {
  readonly #namespaces = new Set<string>();

  observe(method: string, target: Target | undefined, userAgent: string | undefined): void {
    if (target?.resource !== "namespaces" || !target.name || !userAgent?.startsWith("kubectl"))
      return;
    if (method === "DELETE") this.#namespaces.add(target.name);
    else this.#namespaces.delete(target.name);
  }

  isInProgress(namespace: string): boolean {
    return this.#namespaces.has(namespace);
  }
}
